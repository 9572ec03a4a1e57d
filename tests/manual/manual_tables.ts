// `deno task manual`: writes the generated tables between their markers in the manual's pages.
import { fileURLToPath } from "node:url";
import { apiTable } from "../../tools/manual/api_table.ts";
import { commandTables } from "../../tools/manual/command_tables.ts";
import { flagTables } from "../../tools/manual/flag_table.ts";
import { memoryTable } from "../../tools/manual/memory_table.ts";
import { metricTable } from "../../tools/manual/metric_table.ts";
import { nativeTable } from "../../tools/manual/native_table.ts";
import { PROXY_LISTS, RECORDING_LISTS } from "../../tools/manual/proxy_lists.ts";
import { differenceTable, unsupportedTable } from "./difference_tables.ts";

/** By page the tables in it; one called `flags` is between `<!-- flags:begin -->` and `<!-- flags:end -->`. */
const TABLES: Readonly<Record<string, Readonly<Record<string, () => string>>>> = {
  "docs/reference/commands.md": {
    commands: commandTables,
    differences: differenceTable,
    unsupported: unsupportedTable,
  },
  "docs/reference/configuration.md": { flags: flagTables },
  "docs/reference/metrics.md": { metrics: metricTable },
  "docs/reference/proxy.md": { apis: apiTable, ...PROXY_LISTS },
  "docs/memory.md": { plan: memoryTable },
  "docs/recordings.md": RECORDING_LISTS,
  "docs/security.md": { native: nativeTable },
};
export const GENERATED_PAGES = Object.keys(TABLES);

/** The page's text with its tables as they are now. Throws where a marker is missing. */
export function withTables(page: string, text: string): string {
  let whole = text;
  for (const [name, table] of Object.entries(TABLES[page])) {
    const begin = `<!-- ${name}:begin -->`, end = `<!-- ${name}:end -->`;
    const from = whole.indexOf(begin), to = whole.indexOf(end);
    if (from < 0 || to < from) throw new Error(`Cannot find ${begin} before ${end} in ${page}`);
    whole = `${whole.slice(0, from)}${begin}\n${table()}\n${whole.slice(to)}`;
  }
  return whole;
}

if (import.meta.main) {
  for (const page of GENERATED_PAGES) {
    const path = fileURLToPath(new URL(`../../${page}`, import.meta.url));
    await Deno.writeTextFile(path, withTables(page, await Deno.readTextFile(path)));
  }
}
