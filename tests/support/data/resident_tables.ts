// Asks a server which versions of its tables are in memory, and checks the rows that it returns.
import assert from "node:assert/strict";
import { tableFromIPC } from "apache-arrow";
import { type Argument, connect, plain } from "../clients/resp_client.ts";
import { until } from "../polling.ts";
import { ask } from "../servers/node_group.ts";
import { packedIds } from "./versioned_tables.ts";

type Server = { readonly port: number };

/** Returns the numbers of the resident versions. */
export async function residentVersions(server: Server, name = "users"): Promise<number[]> {
  const info = `${await ask(server, "TABLE.INFO", name)}`;
  const versions = [...info.matchAll(/,version,(\d+),.*?,resident,([01])/g)];
  return versions.filter(([, , flag]) => flag === "1").map(([, number]) => Number(number));
}

export function untilResident(server: Server, numbers: number[], name = "users"): Promise<unknown> {
  return until(
    `the resident versions of ${name} are [${numbers}]`,
    async () => `${await residentVersions(server, name)}` === `${numbers}`,
  );
}

export async function diskReads(server: Server, name = "users"): Promise<number> {
  return Number(/disk_reads,(\d+)/.exec(`${await ask(server, "TABLE.INFO", name)}`)![1]);
}

export async function infoNumber(server: Server, field: string): Promise<number> {
  return Number(new RegExp(`^${field}:(\\d+)`, "m").exec(`${await ask(server, "INFO")}`)![1]);
}

/** Returns the paths of a table's files. */
export function filesOf({ path }: { readonly path: string }, name = "users"): string[] {
  return [...Deno.readDirSync(path)]
    .filter((entry) => entry.name.startsWith(`snapshot-table-${name}-`))
    .map((entry) => `${path}/${entry.name}`);
}

/** Removes a file from the kernel's cache. */
export function dropCached(path: string): void {
  const args = [`if=${path}`, "iflag=nocache", "count=0"];
  assert.ok(new Deno.Command("dd", { args }).outputSync().success);
}

export function arrowRead(wanted: readonly bigint[], name = "users"): Argument[] {
  return ["TABLE.GET", name, "ARROW", "PACKED", `${wanted.length}`, packedIds(wanted)];
}

/** Checks a reply of `arrowRead()` from a table of `nightFile()`, and returns its night. */
export function nightIn(reply: unknown, wanted: readonly bigint[], rowCount: number): number {
  assert.ok(reply instanceof Uint8Array, `${reply instanceof Uint8Array || plain(reply as never)}`);
  const rows = tableFromIPC(reply);
  const night = [...rows.getChild("night")!].find((value) => value !== null);
  assert.deepEqual(
    [...rows.getChild("text")!].map((text) => text?.trimEnd()),
    wanted.map((id) => id >= 0 && id < rowCount ? `${id}/${night}` : undefined),
  );
  return night;
}

export async function readNight(
  server: Server,
  wanted: readonly bigint[],
  rowCount: number,
  name = "users",
): Promise<number> {
  using client = await connect(server.port);
  return nightIn(await client.command(...arrowRead(wanted, name)), wanted, rowCount);
}
