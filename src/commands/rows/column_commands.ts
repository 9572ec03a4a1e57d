// HSETROWS, which sets the same fields of many hashes from columns.
//
// A call of one group of keys runs with their shards locked, and so does any call in a transaction.
// A larger one is copied, and each group then runs as a command of its own, in time slices.
import { KEYS_PER_GROUP } from "../../limits.ts";
import { DISCONNECTED } from "../../protocol/error_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { ReservedReply } from "../context/reserved_reply.ts";
import { continueInTimeSlices, SLICE_MS } from "../context/turns.ts";
import { CHANGE_ALL, countedKeys, defineCommands, OWN_SINCE } from "../define_command.ts";
import type { KeyOwners } from "../services.ts";
import { ColumnCall } from "./column_call.ts";
import { ColumnParts } from "./column_parts.ts";
import { FIRST_KEY } from "./row_call.ts";

/** With this limit on its `logBytes()`, a group takes a few milliseconds even if it is not packed. */
const GROUP_LOG_BYTES_MAX = 1_048_576;
/** The limits of what is forwarded at once, of which every node and NATS hold copies. */
const ROUND_KEYS_MAX = 4096;
const ROUND_LOG_BYTES_MAX = 4 * GROUP_LOG_BYTES_MAX;

/** The running call, and its rows that are written. A retry continues after them. */
let running: ColumnCall | null = null;
let writtenCount = 0;

/** Writes the rows `[from, to)`. Returns null, or an error. */
type GroupWriter = (parts: ColumnParts, rows: readonly number[]) => WaitingWork<string | null>;

/** The reply of a call that runs in groups. Until then, the call's copy counts as its memory. */
class KeyCountReply extends ReservedReply {
  constructor(c: CommandContext, readonly parts: ColumnParts) {
    super(c, parts.bytes);
  }

  *writeGroups(keysMax: number, bytesMax: number, write: GroupWriter): WaitingWork<string | null> {
    const { call } = this.parts;
    let error = yield* this.reserve(0);
    for (let from = 0; error === null && from < call.keyCount;) {
      const rows: number[] = [];
      for (const to = call.endOfGroup(from, keysMax, bytesMax); from < to; from++) rows.push(from);
      error = yield* write(this.parts, rows);
      yield null;
    }
    return error;
  }

  protected write(reply: ReplyWriter): void {
    this.release();
    reply.integer(this.parts.call.keyCount);
  }

  protected free(): void {}
}

async function runInGroups(
  c: CommandContext,
  call: ColumnCall,
  keysMax: number,
  bytesMax: number,
  write: GroupWriter,
): Promise<Finish> {
  const output = new KeyCountReply(c, new ColumnParts(c, call));
  const work = output.build(output.writeGroups(keysMax, bytesMax, write));
  return await continueInTimeSlices(c.services, c.session, work, SLICE_MS) ??
    ((reply) => reply.error(DISCONNECTED));
}

/** HSETROWS numkeys key [key ...] [REPLACE] [EX seconds] FIELDS numfields field type column ... */
function prepare(c: CommandContext): boolean {
  const call = ColumnCall.parse(c);
  if (typeof call === "string") return c.fail(call, false);
  const isOneGroup = call.endOfGroup(0, KEYS_PER_GROUP, GROUP_LOG_BYTES_MAX) === call.keyCount;
  if (isOneGroup || c.isInTransaction) {
    running = call;
    writtenCount = 0;
    return true;
  }
  const { runners, session } = c;
  const write: GroupWriter = (parts, rows) => runners.runPart(session, () => parts.load(rows));
  c.park(runInGroups(c, call, KEYS_PER_GROUP, GROUP_LOG_BYTES_MAX, write));
  return false;
}

function run(c: CommandContext): void {
  const call = running!;
  const { writeRules } = c.runners;
  const write = (): boolean => writeRow(c, call, writtenCount);
  c.rows.begin(call.values);
  for (; writtenCount < call.keyCount; writtenCount++) {
    const index = FIRST_KEY + writtenCount;
    if (writeRules.isActive ? writeRules.runForKey(HSETROWS, index, write) : write()) continue;
    if (!c.retry.isRequested) running = null;
    return;
  }
  running = null;
  c.reply.integer(call.keyCount);
}

function writeRow(c: CommandContext, call: ColumnCall, row: number): boolean {
  const values = call.loadRow(row);
  // The row may be logged in up to three effects, each with its key.
  const logBytes = values.logBytes + 3 * c.argLength(FIRST_KEY + row);
  if (!c.fitsLog(logBytes)) {
    const restBytes = c.isInTransaction ? 0 : call.logBytes(row + 1, call.keyCount);
    if (!c.hasLogSpace(logBytes + restBytes)) return false;
  }
  return c.rows.write(FIRST_KEY + row, values, call.replaces, call.ttlMs);
}

function forward(c: CommandContext, owners: KeyOwners): Promise<Finish> {
  const call = ColumnCall.parse(c);
  if (typeof call === "string") return Promise.resolve((reply) => reply.error(call));
  const write: GroupWriter = (parts, rows) =>
    resultOf(owners.write(
      rows.map((row) => parts.slotAt(row)),
      (keys) => parts.argumentsFor(keys.map((key) => rows[key]).sort((a, b) => a - b)),
    ));
  return runInGroups(c, call, ROUND_KEYS_MAX, ROUND_LOG_BYTES_MAX, write);
}

export const COLUMN_COMMANDS = defineCommands("hash", [{
  name: "hsetrows",
  syntax: "numkeys:integer key... [REPLACE] [EX=seconds:integer] " +
    "FIELDS=fields(numfields:integer data(field type(FP32 | FP64 | INT64 | BYTES) column)...)",
  keys: [countedKeys(1, "RW update")],
  kind: CHANGE_ALL,
  flags: ["denyoom", "slow", "rules_per_key"],
  since: OWN_SINCE,
  complexity: "O(N*M)",
  summary: "Set the same fields of many hashes from columns",
  takesAnyKeys: true,
  runOnOwners: forward,
  prepare,
  run,
}]);
const [HSETROWS] = COLUMN_COMMANDS;
