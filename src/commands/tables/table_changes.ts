// TABLE.SWITCH and TABLE.DROP, and what all changes of a table share: a check in time slices, one write
// of its manifest with every shard locked, and then the deletion of the keys that it no longer names.
import { TURN_MS_MAX } from "../../limits.ts";
import { NOT_AN_INTEGER, SYNTAX } from "../../protocol/error_replies.ts";
import { RequestBatch } from "../../protocol/request_batch.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import { CONSISTENCY_QUORUM, type Session } from "../../session.ts";
import { type Manifest, manifestBytes } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import { manifestKey } from "../../tables/table_keys.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { loadArguments } from "../context/loaded_arguments.ts";
import { prepareInTimeSlices } from "../context/turns.ts";
import { TableAccess } from "./table_access.ts";
import { nameAt, TableStore } from "./table_store.ts";
import { sweepAndReply } from "./table_sweep.ts";

/** Both methods may throw a `TableError`. */
export interface Change {
  /** Runs without a lock. Returns false if it has replied or waits. */
  prepare?(c: CommandContext): boolean;
  run(c: CommandContext): void;
}

/** The WAL's space for a manifest and its key. */
export const MANIFEST_LOG_BYTES = 2048;

/** The results of checks that took several time slices, for the second run of their commands. */
const checked = new WeakMap<Session, { call: string; error: TableError | null }>();
const batch = new RequestBatch();
const encoder = new TextEncoder();

/** Runs a check in `prepare()`. Returns false if the command waits for it, and then runs again. */
export function checkInTimeSlices(c: CommandContext, check: WaitingWork): boolean {
  const { session } = c;
  const call = Array.from({ length: c.argCount }, (_, i) => c.argExcerpt(i)).join(" ");
  const earlier = checked.get(session);
  checked.delete(session);
  const result = earlier?.call === call ? earlier : { call, error: null };
  function* work(): WaitingWork {
    try {
      yield* check;
    } catch (error) {
      result.error = TableError.from(error);
    }
  }
  const keep = (): void => void checked.set(session, result);
  if (result !== earlier && !prepareInTimeSlices(c, work(), keep, TURN_MS_MAX)) return false;
  if (result.error !== null) throw result.error;
  return true;
}

/** Turns a `TableError` of work that replies later into its reply. */
export function* orErrorReply(work: WaitingWork<Finish>): WaitingWork<Finish> {
  try {
    return yield* work;
  } catch (error) {
    const text = TableError.from(error).reply;
    return (reply) => reply.error(text);
  }
}

/** Runs `use` with `key` as argument 1, so that it can change that key like a declared one. */
export function withKey<Result>(c: CommandContext, key: string, use: () => Result): Result {
  const { batch: own, first, argCount } = c;
  loadArguments(c, batch, [new Uint8Array(0), encoder.encode(key)]);
  batch.argHash[1] = c.store.hash(batch.view, 0, key.length, c.session.database);
  try {
    return use();
  } finally {
    c.batch = own;
    c.first = first;
    c.argCount = argCount;
  }
}

/** Stores a table's manifest, or deletes it for null. Returns false as the methods of `c` do. */
export function writeManifest(c: CommandContext, name: string, manifest: Manifest | null): boolean {
  return c.hasLogSpace(MANIFEST_LOG_BYTES) && withKey(c, manifestKey(name), () => {
    const exists = c.findForWrite(1) !== 0;
    if (manifest === null) {
      if (exists) c.remove(1);
      return true;
    }
    if (!c.string.putBytes(1, manifestBytes(manifest), 0)) return false;
    c.notify("set", 1);
    return true;
  });
}

/** Invalidates the table whose name is at `index`, for WATCH and client-side caches. */
export function noteChange(c: CommandContext, index: number): void {
  c.notify("table.change", index);
}

/** Writes a line about a table to the server log. */
export function logChange({ services, session }: CommandContext, name: string, text: string): void {
  const { databaseNumber } = session;
  const place = databaseNumber === 0 ? "" : ` in database ${databaseNumber}`;
  services.log("info", `table '${name}'${place}: ${text}`);
}

/** Returns each table's name and the number of its new version. */
function parseSwitch(c: CommandContext): Map<string, number> {
  const numbers = new Map<string, number>();
  for (let at = 1; at < c.argCount; at += 2) {
    const name = nameAt(c, at);
    if (numbers.has(name)) throw new TableError(`the table '${name}' is named twice`);
    if (at + 1 === c.argCount) throw TableError.of(SYNTAX);
    const number = c.argInteger(at + 1);
    if (!(number > 0)) throw TableError.of(NOT_AN_INTEGER);
    numbers.set(name, number);
  }
  return numbers;
}

/** TABLE.SWITCH name version [name version ...] */
export const SWITCH: Change = {
  prepare(c: CommandContext): boolean {
    const access = new TableAccess(c, CONSISTENCY_QUORUM);
    const versions = [...parseSwitch(c)]
      .map(([name, number]) => [name, access.tables.versionOf(name, number)] as const);
    function* check(): WaitingWork {
      for (const [name, version] of versions) yield* access.checkComplete(name, version);
    }
    return checkInTimeSlices(c, check());
  },

  run(c: CommandContext): void {
    const tables = TableStore.of(c);
    const numbers = parseSwitch(c);
    for (const [name, number] of numbers) tables.versionOf(name, number);
    if (!c.hasLogSpace(numbers.size * MANIFEST_LOG_BYTES)) return;
    let index = 1;
    for (const [name, served] of numbers) {
      const manifest = tables.requireManifest(name);
      if (!writeManifest(c, name, { ...manifest, served })) return;
      noteChange(c, index);
      const verb = served < manifest.served ? "rolled back" : "switched";
      if (served !== manifest.served) logChange(c, name, `${verb} to version ${served}`);
      index += 2;
    }
    c.reply.ok();
  },
};

/** TABLE.DROP name */
export const DROP: Change = {
  run(c: CommandContext): void {
    const name = nameAt(c, 1);
    const existed = TableStore.of(c).copyOf(manifestKey(name), 0) !== null;
    if (!writeManifest(c, name, null)) return;
    if (existed) noteChange(c, 1);
    if (existed) logChange(c, name, "dropped");
    sweepAndReply(c, name, (reply) => reply.integer(existed ? 1 : 0));
  },
};
