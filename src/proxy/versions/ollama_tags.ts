// Fetches the digests of Ollama's models.
import { memoized } from "../../bytes/memoized.ts";
import { isObject } from "../messages/json_spans.ts";
import type { Header } from "../messages/proxy_headers.ts";
import { pollJson, type PollParts } from "./json_poll.ts";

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
  parts: PollParts,
  root: string,
  credentials: readonly Header[],
): Promise<Map<string, string> | number> {
  const { status, value: list } = await pollJson(parts, `${root}/api/tags`, credentials);
  const rows = new Map<string, Set<string>>();
  if (status !== 200 || !isObject(list) || !Array.isArray(list.models)) return status;
  for (const { model, name = model, digest } of list.models.filter(isObject)) {
    if (typeof name === "string" && typeof digest === "string") {
      rows.getOrInsert(ollamaName(name), new Set()).add(digest);
    }
  }
  return new Map(Array.from(rows, ([name, digests]) => [name, [...digests].sort().join("+")]));
}
