// A GET request of the proxy's own, for a model server's state.
import { NO_BYTES } from "../messages/body_source.ts";
import { parseJson } from "../messages/json_spans.ts";
import type { Header } from "../messages/proxy_headers.ts";
import type { VersionParts } from "./version_parts.ts";

export const POLL_MS_MAX: number = 3000;
const TEXT_LENGTH_MAX = 4 * 2 ** 20;

export type PollParts = Pick<VersionParts, "upstream" | "sweep">;

export interface Polled {
  /** It is 0 without a whole answer. */
  readonly status: number;
  /** The body, if it is JSON. */
  readonly value: unknown;
}

const NO_ANSWER: Polled = { status: 0, value: null };

export async function pollJson(
  { upstream, sweep }: PollParts,
  url: string,
  credentials: readonly Header[],
  timeoutMs: number = POLL_MS_MAX,
): Promise<Polled> {
  const { promise, resolve } = Promise.withResolvers<Polled>();
  const decoder = new TextDecoder();
  const headers: Header[] = [...credentials, ["user-agent", "mayfly-version-poll"]];
  let status = 0;
  let text = "";
  const exchange = upstream.send({ method: "GET", url, headers }, NO_BYTES, {
    onHead(head) {
      status = head.status;
    },
    onData(piece) {
      text += decoder.decode(piece, { stream: true });
      if (text.length > TEXT_LENGTH_MAX) resolve({ status, value: null });
    },
    onEnd: () => resolve({ status, value: parseJson(text) }),
    onFailure: () => resolve(NO_ANSWER),
  });
  const polled = await sweep.limit(promise, timeoutMs);
  exchange.cancel();
  return polled ?? NO_ANSWER;
}
