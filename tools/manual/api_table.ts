// The manual's table of the APIs that the model proxy caches.
import type { Api } from "../../src/proxy/apis/api.ts";
import { APIS } from "../../src/proxy/apis/api_table.ts";

function howCached({ list, generation, sampling, isLive }: Api): string {
  if (list) return `[per input](#batches) in \`${list.inputs}\``;
  if (generation) return `whole, if \`${generation.temperature[0]}\` is 0`;
  if (sampling === "aboveZero") return "whole, if `temperature` is 0";
  if (sampling === "always") return "whole, if you [opt in](#sampled-answers)";
  return isLive ? "only [for replay](../recordings.md#recording-in-the-cache)" : "whole";
}

export function apiTable(): string {
  const rows = APIS.map((api) => {
    const paths = api.paths.map((path) => `\`${path}\``).join(", ");
    return `| ${api.name} | ${api.method ? `${api.method} ` : ""}${paths} | ${howCached(api)} |`;
  });
  return ["| API | the path ends in | cached |", "|---|---|---|", ...rows].join("\n");
}
