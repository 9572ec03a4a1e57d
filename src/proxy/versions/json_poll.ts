// A GET request of the proxy's own, for a model server's state.
import { NO_BYTES } from "../messages/body_source.ts";
import { parseJson } from "../messages/json_spans.ts";
import type { Header } from "../messages/proxy_headers.ts";
import type { VersionParts } from "./version_parts.ts";

const TIMEOUT_MS = 3000;
const TEXT_LENGTH_MAX = 4 * 2 ** 20;

export type PollParts = Pick<VersionParts, "upstream" | "sweep">;

/** Returns the status, which is 0 without an answer, and the body's value if it is complete JSON. */
export async function pollJson(
  { upstream, sweep }: PollParts,
  url: string,
  credentials: readonly Header[],
): Promise<{ status: number; value: unknown }> {
  const { promise, resolve } = Promise.withResolvers<unknown>();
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
      if (text.length > TEXT_LENGTH_MAX) resolve(null);
    },
    onEnd: () => resolve(parseJson(text)),
    onFailure: () => resolve(null),
  });
  const value = await sweep.limit(promise, TIMEOUT_MS);
  exchange.cancel();
  return { status, value };
}
