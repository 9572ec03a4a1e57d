// The manual's tables of differences from Redis, generated from the expectations of the contract tests.
import { code, escaped } from "../../tools/manual/markdown.ts";
import { KNOWN_DIFFERENCES } from "../contract/generated_differences.ts";
import { DIFFERENCES } from "../contract/redis_calls.ts";
import { UNSUPPORTED } from "../contract/unsupported.ts";

/** The differences from Redis 8.8 that the contract tests expect. */
export function differenceTable(): string {
  const byReason = new Map<string, Set<string>>();
  for (const [call, reason] of Object.entries(DIFFERENCES)) {
    const shown = call.length > 40 || call.includes("\\x") ? call.split(" ")[0] : call;
    byReason.set(reason, (byReason.get(reason) ?? new Set<string>()).add(code(shown)));
  }
  return [
    "| call | difference |",
    "|---|---|",
    ...KNOWN_DIFFERENCES.map(({ calls, reason }) => `| ${calls} | ${escaped(reason)} |`),
    ...[...byReason].map(([reason, calls]) => `| ${[...calls].join(", ")} | ${escaped(reason)} |`),
  ].join("\n");
}

export function unsupportedTable(): string {
  const rows = UNSUPPORTED.map(({ feature, names, alternative }) =>
    `| ${feature} | ${
      names.toUpperCase().split(" ").map((name) => name.replace(/[|:]/, " ")).join(", ")
    } | ${alternative} |`
  );
  return ["| feature | commands | alternative |", "|---|---|---|", ...rows].join("\n");
}
