// What all changes of a table share: a check in time slices, one write of its manifest with every shard
// locked, and then the freeing of what that no longer names.
import { tableFolderOf } from "../../config/table_folder.ts";
import { TURN_MS_MAX } from "../../limits.ts";
import { DISCONNECTED } from "../../protocol/error_replies.ts";
import { RequestBatch } from "../../protocol/request_batch.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { Session } from "../../session.ts";
import { type Manifest, manifestBytes } from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import { erasedKey, manifestKey } from "../../table_format/table_keys.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { loadArguments } from "../context/loaded_arguments.ts";
import { continueInTimeSlices, prepareInTimeSlices, SLICE_MS } from "../context/turns.ts";
import { askManager } from "./manager_requests.ts";
import { tableLogLine } from "./table_log.ts";

/** Both methods may throw a `TableError`. */
export interface Change {
  /** Runs without a lock. Returns false if it has replied or waits. */
  prepare?(c: CommandContext): boolean;
  run(c: CommandContext): void;
}

/** The WAL's space for a manifest of two versions, and for the keys that change with it. */
const MANIFEST_LOG_BYTES = 2048;
const VERSION_LOG_BYTES = 512;
const DEFAULT_KEEP = 3;
const DEFAULT_KEEP_WITHOUT_PERSISTENCE = 2;

interface Outcome {
  readonly call: string;
  value: unknown;
  error: TableError | null;
}

/** The results of checks that took several time slices, for the second run of their commands. */
const checked = new WeakMap<Session, Outcome>();
const batch = new RequestBatch();
const encoder = new TextEncoder();

/** Runs a check in `prepare()`. Returns false if the command waits for it, and then runs again. */
export function checkInTimeSlices(c: CommandContext, check: WaitingWork): boolean {
  return resultInTimeSlices(c, check) !== null;
}

/** Like `checkInTimeSlices()`, for work with a result. Returns null if the command waits. */
export function resultInTimeSlices<Value>(
  c: CommandContext,
  check: WaitingWork<Value>,
): { readonly value: Value } | null {
  const { session } = c;
  const call = Array.from({ length: c.argCount }, (_, i) => c.argExcerpt(i)).join(" ");
  const earlier = checked.get(session);
  checked.delete(session);
  const result: Outcome = earlier?.call === call ? earlier : { call, value: null, error: null };
  function* work(): WaitingWork {
    try {
      result.value = yield* check;
    } catch (error) {
      result.error = TableError.from(error);
    }
  }
  const keep = (): void => void checked.set(session, result);
  if (result !== earlier && !prepareInTimeSlices(c, work(), keep, TURN_MS_MAX)) return null;
  if (result.error !== null) throw result.error;
  return { value: result.value as Value };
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

/** Replies with the result of work that runs commands, and so cannot start within this one. */
export function replyAfter(c: CommandContext, work: WaitingWork<Finish>): void {
  c.park(
    continueInTimeSlices(c.services, c.session, orErrorReply(work), SLICE_MS)
      .then((finish) => finish ?? ((reply) => reply.error(DISCONNECTED))),
  );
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
  return c.hasLogSpace(logBytesOf(manifest)) && withKey(c, manifestKey(name), () => {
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
  services.log("info", tableLogLine(name, session.databaseNumber, text));
}

/** Returns the WAL's space that `writeManifest()` needs. */
export function logBytesOf(manifest: Manifest | null): number {
  return MANIFEST_LOG_BYTES + VERSION_LOG_BYTES * Math.max(0, (manifest?.versions.length ?? 0) - 2);
}

/** Call it after a `writeManifest()` that has removed all versions with erased rows. */
export function removeErasedIds(c: CommandContext, name: string): void {
  withKey(c, erasedKey(name), () => {
    if (c.findForWrite(1) !== 0) c.remove(1);
  });
}

/** Returns the number of versions that a table keeps in addition to a staged one. */
export function keptCount(
  { services: { config } }: Pick<CommandContext, "services">,
  { keep }: Manifest,
): number {
  return keep || (tableFolderOf(config) === null ? DEFAULT_KEEP_WITHOUT_PERSISTENCE : DEFAULT_KEEP);
}

/** Replies once the tables' manager has seen the change, or has answered `request`. A transaction does not wait. */
export function updateAndReply(
  c: CommandContext,
  finish: Finish,
  request: Promise<void> = askManager(c.services, "update"),
): void {
  // The manager also updates every second, so a failed request loses nothing.
  const updated = request.catch(TableError.from);
  if (c.isInTransaction) finish(c.reply);
  else c.park(updated.then(() => finish));
}
