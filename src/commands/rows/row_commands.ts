// HMATRIX and HROWS, which read the same fields of many hashes.
import { HALF_CLOSED_WAIT_MS } from "../../limits.ts";
import { CROSS_SLOT, TRY_AGAIN } from "../../protocol/error_replies.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { Names } from "../../store/store.ts";
import type { Client } from "../cluster/client_view.ts";
import { movedAwayError } from "../cluster/slot_owner.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { continueInTimeSlices, finishInFirstSlice, SLICE_MS } from "../context/turns.ts";
import { QUERY, Wait } from "../context/wait.ts";
import { type CommandRow, countedKeys, defineCommands, OWN_SINCE } from "../define_command.ts";
import type { KeyOwners } from "../services.ts";
import { readLocalRows } from "./local_rows.ts";
import { NumberOutput } from "./number_output.ts";
import { readRemoteRows } from "./remote_rows.ts";
import { endOfKeys, RowCall } from "./row_call.ts";
import type { RowOutput } from "./row_output.ts";
import { ValueOutput } from "./value_output.ts";

/** The type and the encoding. */
const MATRIX_OPTION_COUNT = 2;
const ABANDONED = "ERR the read was cancelled, because its client has stopped sending and other " +
  "reads are waiting";

interface RowRead {
  readonly call: RowCall;
  readonly output: RowOutput;
}

/** Returns the loaded command's read, or the error in its arguments. */
type Parser = (c: CommandContext) => RowRead | string;

/** HMATRIX numkeys key [key ...] FP32|FP64 TEXT|FEAST FIELDS numfields field [field ...] */
function parseMatrix(c: CommandContext): RowRead | string {
  const end = endOfKeys(c, MATRIX_OPTION_COUNT);
  if (typeof end === "string") return end;
  const isSingle = c.argIs(end, "FP32");
  const isFeast = c.argIs(end + 1, "FEAST");
  if (!isSingle && !c.argIs(end, "FP64")) return "ERR the type must be FP32 or FP64";
  if (!isFeast && !c.argIs(end + 1, "TEXT")) return "ERR the encoding must be TEXT or FEAST";
  const call = new RowCall(c, end, MATRIX_OPTION_COUNT);
  return { call, output: new NumberOutput(c, call, isSingle, isFeast) };
}

/** HROWS numkeys key [key ...] FIELDS numfields field [field ...] */
function parseValues(c: CommandContext): RowRead | string {
  const end = endOfKeys(c, 0);
  if (typeof end === "string") return end;
  const call = new RowCall(c, end, 0);
  return { call, output: new ValueOutput(c, call) };
}

function run(c: CommandContext, read: RowRead | string): void {
  if (typeof read === "string") return c.reply.error(read);
  runRead(c, read.output.build(readRows(c, read)), () => read.call.keys);
}

/** Runs a read of these keys in time slices, and replies with its result. */
export function runRead(c: CommandContext, work: WaitingWork<Finish>, keysOf: () => Names): void {
  if (finishInFirstSlice(c, work, SLICE_MS)) return;
  const { session, services: { messages: { tracking } } } = c;
  const isCached = session.tracking?.notesReads || session.tracking?.isBroadcast;
  const finished = finishRead(c, work).then((finish): Finish => (reply) => {
    finish(reply);
    if (!isCached) return;
    // The invalidation for a key that has changed meanwhile precedes the reply, so it is sent again.
    const { view, starts, ends } = keysOf();
    for (let i = 0; i < starts.length; i++) tracking.confirmRead(session, view, starts[i], ends[i]);
  });
  c.wait = Wait.forReply(QUERY, finished);
}

/** Runs the rest of a read. One whose client may have left is cancelled as in `query_turns.ts`. */
export async function finishRead(
  { services, session, runners: { replyMemory } }: CommandContext,
  work: WaitingWork<Finish>,
): Promise<Finish> {
  const graceEndsAtMs = performance.now() + HALF_CLOSED_WAIT_MS;
  const isAbandoned = (): boolean =>
    session.hasInputEnded && replyMemory.isContended && performance.now() >= graceEndsAtMs;
  return await continueInTimeSlices(services, session, work, SLICE_MS, isAbandoned) ??
    ((reply) => reply.error(ABANDONED));
}

/** Reads local keys, and asks their owners instead if a slot has moved meanwhile. */
function* readRows(c: CommandContext, { call, output }: RowRead): WaitingWork<string | null> {
  const { services, session, isInTransaction } = c;
  const owners = services.shardGroups?.ownersFor(session) ?? null;
  const error = yield* readLocalRows(c, call, output);
  if (error !== null || isInTransaction) return error;
  // Check the slots after reading. A migrated slot's keys are deleted only after it has moved.
  const rejection = movedError({ services, session }, call);
  if (rejection === null || owners === null) return rejection;
  output.clear();
  return yield* readRemoteRows(owners, call, output);
}

/** Returns the error that the call would get now if one of its keys is no longer local, or null. */
function movedError(client: Client, call: RowCall): string | null {
  if (client.services.cluster?.slots.isShared !== true) return null;
  const firstSlot = call.slotAt(0);
  let error: string | null = null;
  let hasOneSlot = true;
  for (let i = 0; i < call.keyCount; i++) {
    const slot = call.slotAt(i);
    error ??= movedAwayError(client, slot);
    hasOneSlot &&= slot === firstSlot;
  }
  if (error === null || hasOneSlot) return error;
  return client.session.isNode === true ? TRY_AGAIN : CROSS_SLOT;
}

function forward(c: CommandContext, read: RowRead | string, owners: KeyOwners): Promise<Finish> {
  if (typeof read === "string") return Promise.resolve((reply) => reply.error(read));
  return finishRead(c, read.output.build(readRemoteRows(owners, read.call, read.output)));
}

function readingRows(
  parse: Parser,
): Pick<
  CommandRow,
  "keys" | "flags" | "since" | "complexity" | "run" | "takesAnyKeys" | "runOnOwners"
> {
  return {
    keys: [countedKeys(1, "RO access")],
    flags: ["readonly", "slow"],
    since: OWN_SINCE,
    complexity: "O(N*M)",
    run: (c) => run(c, parse(c)),
    takesAnyKeys: true,
    runOnOwners: (c, owners) => forward(c, parse(c), owners),
  };
}

export const ROW_COMMANDS = defineCommands("hash", [
  {
    ...readingRows(parseMatrix),
    name: "hmatrix",
    syntax: "numkeys:integer key... type(FP32 | FP64) encoding(TEXT | FEAST) " +
      "FIELDS=fields(numfields:integer field...)",
    summary: "Return the same fields of many hashes as one matrix of numbers",
  },
  {
    ...readingRows(parseValues),
    name: "hrows",
    syntax: "numkeys:integer key... FIELDS=fields(numfields:integer field...)",
    summary: "Return the same fields of many hashes as one flat array",
  },
]);
