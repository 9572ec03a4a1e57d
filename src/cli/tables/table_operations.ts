// `mayfly table rollback`, `switch`, `drop` and `status`.
import { counted } from "../../config/counted.ts";
import { formatMemorySize } from "../../config/memory_size.ts";
import {
  type Manifest,
  type Version,
  versionOf,
  type VersionState,
} from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import { ErrorReply } from "../client/connection.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { columnLines } from "../rows/summary_lines.ts";
import type { TableClient, TableInfo, VersionInfo } from "./table_client.ts";

const TIME_UNITS: readonly (readonly [unit: string, seconds: number])[] = [
  ["d", 86_400],
  ["h", 3600],
  ["min", 60],
  ["s", 1],
];

/** `number` is that of `--version`. */
export type Operation = (
  client: TableClient,
  names: string[],
  output: ToolOutput,
  number?: number,
) => Promise<void>;

export const rollBack: Operation = async (client, names, output) => {
  const chosen = await chooseVersions(client, names, ({ versions }, name) => {
    const previous = versions.findLast(({ state }) => state === "previous");
    if (previous === undefined) throw new Error(`the table '${name}' keeps no older version`);
    return previous;
  });
  await switchAll(client, chosen, output);
};

/** If only some tables changed, they would no longer match. */
export const switchVersion: Operation = async (client, names, output, number) => {
  const chosen = await chooseVersions(client, names, (manifest, name) => {
    if (number !== undefined) return versionOf(manifest, name, number);
    if (manifest.versions.length === 0) throw new Error(`the table '${name}' has no version`);
    return manifest.versions.at(-1)!;
  });
  const namesIn = (...states: VersionState[]): string[] =>
    [...chosen].filter(([, { state }]) => states.includes(state)).map(([name]) => `'${name}'`);
  const unstaged = namesIn("served", "rolled back");
  const hasRolledBack = namesIn("rolled back").length > 0;
  if (number === undefined && (hasRolledBack || unstaged.length % chosen.size > 0)) {
    const remedy = hasRolledBack
      ? "name a version that was rolled back with --version"
      : "switch only the others";
    throw new Error(
      `no version is staged for ${unstaged.join(", ")}, so no table was switched: ` +
        `load it with --no-switch, or ${remedy}`,
    );
  }
  await switchAll(client, chosen, output);
};

export const drop: Operation = async (client, [name], output, number) => {
  const version = number === undefined ? [] : ["VERSION", `${number}`];
  if (await client.ask(name, ["TABLE.DROP", name, ...version]) === 0) {
    throw new Error(`no such table '${name}'`);
  }
  output.print(`${name}: dropped${number === undefined ? "" : ` version ${number}`}\n`);
};

export const status: Operation = async (client, names, output) => {
  const lines: string[] = [];
  const problems: string[] = [];
  for (const name of names.length > 0 ? names : await client.names()) {
    const table = await client.info(name).catch(TableError.from);
    if (table instanceof TableError) problems.push(table.message);
    else {
      lines.push(...describeTable(table));
      problems.push(...problemsOf(table));
    }
  }
  if (lines.length + problems.length === 0) lines.push("there are no tables");
  // A user who may read only some tables still gets their status.
  const files = await client.unnamedFiles().catch((error) => {
    if (error instanceof ErrorReply) return [];
    throw error;
  });
  for (const { table, file, bytes, reason } of files) {
    if (names.length > 0 && !names.includes(table)) continue;
    lines.push(
      `no version names ${file} (${formatMemorySize(bytes)}), which stays because ${reason}`,
    );
  }
  output.print(lines.map((line) => `${line}\n`).join(""));
  if (problems.length > 0) throw new Error(problems.join("; "));
};

async function chooseVersions(
  client: TableClient,
  names: readonly string[],
  choose: (manifest: Manifest, name: string) => Version,
): Promise<Map<string, Version>> {
  const chosen = new Map<string, Version>();
  for (const name of names) chosen.set(name, choose(await client.manifest(name), name));
  return chosen;
}

/** Switches all tables in one command. */
async function switchAll(
  client: TableClient,
  chosen: ReadonlyMap<string, Version>,
  output: ToolOutput,
): Promise<void> {
  const pairs = [...chosen].flatMap(([name, { number }]) => [name, String(number)]);
  await client.ask(pairs[0], ["TABLE.SWITCH", ...pairs]);
  for (const [name, { number, loadedAtMs, origin }] of chosen) {
    const age = timeText(Math.max(0, Date.now() - loadedAtMs) / 1000);
    const verb = origin === undefined ? "loaded" : "updated";
    output.print(`${name}: version ${number} is served, ${verb} ${age} ago\n`);
  }
}

function describeLoad(table: TableInfo): string {
  const { load_percent: percent, load_phase: phase, load_idle_seconds: idleS } = table;
  return `a load is running (${percent} %, ${phase}, last progress ${timeText(idleS!)} ago)`;
}

function describeTable(table: TableInfo): string[] {
  const { name, served, max_age_seconds: maxAge, loading, abandoned, versions } = table;
  const whole = table.last_whole_load;
  const facts = [
    served === null ? "no version is served" : `version ${served} is served`,
    ...whole === null || whole === served ? [] : [`the last whole load is version ${whole}`],
    ...maxAge === null ? [] : [`its --max-age is ${timeText(maxAge)}`],
    ...loading ? [describeLoad(table)] : [],
    ...abandoned ? ["the last load did not end"] : [],
    ...table.disk_reads > 0 ? [`${counted(table.disk_reads, "read")} from disk`] : [],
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
  const facts = [
    info.state,
    `${info.is_update ? "updated" : "loaded"} ${timeText(age)} ago, ${size}`,
    info.resident === 0 ? "on disk" : "resident",
    ...info.rewrite_pending ? ["a rewrite without its erased rows is pending"] : [],
  ];
  return [
    `  version ${version}: ${facts.join(", ")}`,
    ...lines.map((line) => `    ${line}`),
  ];
}

function problemsOf(table: TableInfo): string[] {
  const { name, served, max_age_seconds: maxAge, abandoned, versions } = table;
  const problems = versions.filter((it) => it.bad_pages > 0).map((it) =>
    `version ${it.version} of '${name}' is incomplete: ${it.bad_pages} of its ` +
    `${counted(it.pages, "page")} are missing or damaged`
  );
  if (versions.length === 0 && abandoned) {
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
