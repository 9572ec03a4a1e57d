// Fetches the digests of Ollama's models.
import { memoized } from "../../bytes/memoized.ts";
import { NO_BYTES } from "../messages/body_source.ts";
import { isObject, parseJson } from "../messages/json_spans.ts";
import type { Header } from "../messages/proxy_headers.ts";
import type { VersionParts } from "./version_parts.ts";

const TIMEOUT_MS = 3000, TEXT_LENGTH_MAX = 4 * 2 ** 20;

/** Returns the one spelling of a name, without the default registry, namespace, tag and source. */
export const ollamaName: (name: string) => string = memoized((name) =>
  name.toLowerCase().replace(/^(?:https?:\/\/)?(?:registry\.ollama\.ai\/)?(?:library\/)?/, "")
    .replace(/:local$/, "").replace(/:latest$/, "")
);

/**
 * Returns the digests by model, or else the status, which is 0 without an answer. The digests of
 * several rows with one name are joined, because any of them may answer.
 */
export async function fetchDigests(
  { upstream, sweep }: Pick<VersionParts, "upstream" | "sweep">,
  root: string,
  credentials: readonly Header[],
): Promise<Map<string, string> | number> {
  const { promise, resolve } = Promise.withResolvers<unknown>(), decoder = new TextDecoder();
  const headers: Header[] = [...credentials, ["user-agent", "mayfly-version-poll"]];
  let status = 0, text = "";
  const exchange = upstream.send({ method: "GET", url: `${root}/api/tags`, headers }, NO_BYTES, {
    onHead: (head) => void (status = head.status),
    onData(piece) {
      text += decoder.decode(piece, { stream: true });
      if (text.length > TEXT_LENGTH_MAX) resolve(null);
    },
    onEnd: () => resolve(parseJson(text)),
    onFailure: () => resolve(null),
  });
  const list = await sweep.limit(promise, TIMEOUT_MS);
  const rows = new Map<string, Set<string>>();
  exchange.cancel();
  if (status !== 200 || !isObject(list) || !Array.isArray(list.models)) return status;
  for (const { model, name = model, digest } of list.models.filter(isObject)) {
    if (typeof name === "string" && typeof digest === "string") {
      rows.getOrInsert(ollamaName(name), new Set()).add(digest);
    }
  }
  return new Map(Array.from(rows, ([name, digests]) => [name, [...digests].sort().join("+")]));
}
