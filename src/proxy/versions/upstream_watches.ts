// Creates the watches of the upstreams. Upstreams on one server share theirs.
import type { Config } from "../../config/config.ts";
import { namedRoute, serverUrl } from "../../config/proxy_settings.ts";
import { type ModelList, OLLAMA_LIST, VLLM_LIST } from "./model_lists.ts";
import { ModelWatch } from "./model_watch.ts";
import type { VersionParts } from "./version_parts.ts";
import type { VersionRecords } from "./version_records.ts";
import { WATCH_WORDS, WatchTimes } from "./watch_times.ts";

/** The kind of a server is not known in advance, so each has both. */
export interface UpstreamWatches {
  readonly ollama: ModelWatch;
  readonly vllm: ModelWatch;
}

const OLLAMA_PORT = "11434";

/** Returns the watches by the upstream's URL. Each takes some of the shared `words`. */
export function createWatches(
  parts: VersionParts,
  records: VersionRecords,
  { proxyRoutes, proxyOllamaPrefixes, proxyLearnsVersions }: Config,
  words: Float64Array,
  retentionMs: number,
): Map<string, UpstreamWatches> {
  const flagged = proxyOllamaPrefixes.map((prefix) => namedRoute(proxyRoutes, prefix)!.url);
  const byServer = new Map<string, UpstreamWatches>();
  let wordCount = 0;
  const watchOf = (list: ModelList, root: string, isOn: boolean): ModelWatch => {
    const fits = wordCount + WATCH_WORDS <= words.length;
    const times = fits ? new WatchTimes(words.subarray(wordCount)) : new WatchTimes();
    wordCount += WATCH_WORDS;
    return new ModelWatch(parts, records, { list, root, isOn, times, retentionMs });
  };
  return new Map(proxyRoutes.map(({ url }) => {
    const watches = byServer.getOrInsertComputed(serverUrl(url), (root) => ({
      ollama: watchOf(OLLAMA_LIST, root, true),
      vllm: watchOf(VLLM_LIST, root, proxyLearnsVersions),
    }));
    if (new URL(url).port === OLLAMA_PORT || flagged.includes(url)) watches.ollama.recognize();
    return [url, watches];
  }));
}
