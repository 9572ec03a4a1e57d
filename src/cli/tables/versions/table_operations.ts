// `mayfly table rollback`, `switch`, `drop` and `status`.
import { counted } from "../../../config/counted.ts";
import { formatMemorySize } from "../../../config/memory_size.ts";
import type { ToolOutput } from "../../tool_failure.ts";
import { columnLines } from "../summary_lines.ts";
import type { TableClient, TableInfo, VersionInfo } from "./table_client.ts";

const TIME_UNITS: readonly (readonly [unit: string, seconds: number])[] = [
  ["d", 86_400],
  ["h", 3600],
  ["min", 60],
  ["s", 1],
];

export type Operation = (client: TableClient, names: string[], output: ToolOutput) => Promise<void>;

export const rollBack: Operation = (client, names, output) =>
  switchAll(client, names, output, ({ name, served, versions }) => {
    const older = versions.find(({ version }) => version < (served ?? 0));
    if (older === undefined) throw new Error(`the table '${name}' keeps no older version`);
    return older;
  });

export const switchToNewest: Operation = (client, names, output) =>
  switchAll(client, names, output, ({ name, versions }) => {
    if (versions.length === 0) throw new Error(`the table '${name}' has no version`);
    return versions.at(-1)!;
  });

export const drop: Operation = async (client, [name], output) => {
  if (await client.ask(name, ["TABLE.DROP", name]) === 0) {
    throw new Error(`no such table '${name}'`);
  }
  output.print(`${name}: dropped\n`);
};

export const status: Operation = async (client, names, output) => {
  const tables: TableInfo[] = [];
  for (const name of names.length > 0 ? names : await client.names()) {
    tables.push(await client.info(name));
  }
  const lines = tables.length === 0 ? ["there are no tables"] : tables.flatMap(describeTable);
  output.print(`${lines.join("\n")}\n`);
  const problems = tables.flatMap(problemsOf);
  if (problems.length > 0) throw new Error(problems.join("; "));
};

/** Switches all tables in one command. If only some would change, they would no longer match. */
async function switchAll(
  client: TableClient,
  names: readonly string[],
  output: ToolOutput,
  choose: (table: TableInfo) => VersionInfo,
): Promise<void> {
  const chosen = new Map<string, VersionInfo>();
  const unchanged = new Set<string>();
  for (const name of names) {
    const table = await client.info(name);
    chosen.set(name, choose(table));
    if (chosen.get(name)!.version === table.served) unchanged.add(`'${name}'`);
  }
  if (unchanged.size > 0 && unchanged.size < chosen.size) {
    throw new Error(
      `no version is staged for ${[...unchanged].join(", ")}, so no table was switched: ` +
        "load it with --no-switch, or switch only the others",
    );
  }
  const pairs = [...chosen].flatMap(([name, { version }]) => [name, String(version)]);
  await client.ask(names[0], ["TABLE.SWITCH", ...pairs]);
  for (const [name, { version, age_seconds: age }] of chosen) {
    output.print(`${name}: version ${version} is served, loaded ${timeText(age)} ago\n`);
  }
}

function describeTable(table: TableInfo): string[] {
  const { name, served, max_age_seconds: maxAge, loading, abandoned, versions } = table;
  const facts = [
    served === null ? "no version is served" : `version ${served} is served`,
    ...maxAge === null ? [] : [`its --max-age is ${timeText(maxAge)}`],
    ...loading ? [`a load is running (${table.load_percent} %)`] : [],
    ...abandoned ? ["the last load did not end"] : [],
  ];
  return [`${name}: ${facts.join(", ")}`, ...versions.toReversed().flatMap(describeVersion)];
}

function describeVersion(info: VersionInfo): string[] {
  const { version, age_seconds: age, rows, bytes, key, columns } = info;
  const lines = columnLines([
    ...key.map(({ name, type }) => [name, `${type}, key`] as const),
    ...columns.map(({ name, type, nulls, live }) =>
      [name, `${type}, ${live ? `live from ${info.live_key}` : counted(nulls, "null")}`] as const
    ),
  ]);
  const size = `${counted(rows, "row")}, ${formatMemorySize(bytes)}`;
  return [
    `  version ${version}: loaded ${timeText(age)} ago, ${size}`,
    ...lines.map((line) => `    ${line}`),
  ];
}

function problemsOf(table: TableInfo): string[] {
  const { name, served, max_age_seconds: maxAge, loading, versions } = table;
  const problems = versions.filter((it) => it.bad_pages > 0).map((it) =>
    `version ${it.version} of '${name}' is incomplete: ${it.bad_pages} of its ` +
    `${counted(it.pages, "page")} are missing or damaged`
  );
  if (versions.length === 0 && !loading) {
    problems.push(`'${name}' is incomplete: its first load did not end`);
  }
  const age = versions.find(({ version }) => version === served)?.age_seconds;
  if (age !== undefined && maxAge !== null && age >= maxAge) {
    problems.push(`'${name}' is stale: it is older than its --max-age of ${timeText(maxAge)}`);
  }
  return problems;
}

/** Returns the largest unit and the next, such as `1 d 2 h`. */
function timeText(seconds: number): string {
  const parts = TIME_UNITS.map(([unit, length], i) =>
    [Math.floor(seconds % (TIME_UNITS[i - 1]?.[1] ?? Infinity) / length), unit] as const
  );
  const first = parts.findIndex(([count]) => count > 0);
  if (first === -1) return "0 s";
  return parts.slice(first, first + 2).filter(([count]) => count > 0).flat().join(" ");
}
