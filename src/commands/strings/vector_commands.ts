// VECGET: reads the vectors of many numbered keys into one string, which a client can use directly
// as a matrix.
import {
  DISK_UNAVAILABLE,
  NOT_AN_INTEGER,
  SYNTAX,
  VECTOR_DIMENSIONS,
  VECTOR_IDS,
} from "../../protocol/error_replies.ts";
import { defineCommands, keyPrefixes, OWN_SINCE } from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { inCurrentDatabase } from "../context/current_database.ts";
import { LookupSample } from "../context/lookup_sample.ts";
import { MatrixReply } from "../context/matrix_reply.ts";
import { runInTimeSlices } from "../context/turns.ts";
import { movedAwayError, SEVERAL_SLOTS, slotOfPrefix } from "../cluster/slot_owner.ts";
import { readRemoteRows, type SplittableCall } from "../rows/remote_rows.ts";
import { finishRead } from "../rows/row_commands.ts";
import type { KeyOwners } from "../services.ts";
import { ID_BYTES, VectorReader } from "./vector_reader.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";

const FLOAT_BYTES = 4;
const PREFIX_AT = 4;
const IDS_AT = 6;

/** The parts of the context that stay valid while the command yields. */
interface Caller
  extends Pick<CommandContext, "runners" | "services" | "session" | "isInTransaction"> {
  readonly sample: LookupSample;
}

/** VECGET FP32 dimensions PREFIX prefix IDS ids. Returns the empty reply, or an error. */
function parseVecget(c: CommandContext): MatrixReply | string {
  if (!c.argIs(1, "FP32") || !c.argIs(3, "PREFIX") || !c.argIs(5, "IDS")) return SYNTAX;
  const dimensions = c.argInteger(2), ids = c.argBytes(IDS_AT), { settings, config } = c.services;
  if (dimensions !== dimensions) return NOT_AN_INTEGER;
  const vectorBytes = dimensions * FLOAT_BYTES;
  if (dimensions < 1 || vectorBytes > settings.valueBytesMax) return VECTOR_DIMENSIONS;
  if (ids.length % ID_BYTES !== 0) return VECTOR_IDS;
  if (c.argBytes(PREFIX_AT).length > config.keyBytesMax) return SYNTAX;
  return new MatrixReply(c, ids.length / ID_BYTES, vectorBytes, ids.length);
}

function vecget(c: CommandContext): void {
  const matrix = parseVecget(c);
  if (typeof matrix === "string") return c.reply.error(matrix);
  const prefix = c.argBytes(PREFIX_AT), ids = c.argBytes(IDS_AT);
  const reader = new VectorReader(c.store, prefix, ids, matrix, c.nowMs, c.readClock);
  const { runners, services, session, isInTransaction } = c;
  const caller = { runners, services, session, isInTransaction, sample: new LookupSample(c) };
  const work = inCurrentDatabase(c, (database) => readVectors(caller, reader, database));
  runInTimeSlices(c, matrix.build(work));
}

async function forwardVecget(c: CommandContext, owners: KeyOwners): Promise<Finish> {
  const slot = slotOfPrefix(c.argBytes(PREFIX_AT));
  const refusal = slot === SEVERAL_SLOTS ? movedAwayError(c, slot) : null;
  const matrix = refusal ?? parseVecget(c);
  if (typeof matrix === "string") return (reply) => reply.error(matrix);
  const head = Array.from({ length: IDS_AT }, (_, i) => c.argBytes(i).slice());
  const ids = new BigInt64Array(c.argBytes(IDS_AT).slice().buffer);
  const call: SplittableCall = {
    keyCount: ids.length,
    // A prefix without a hash tag has one owner only while that group has all slots.
    slotAt: () => slot === SEVERAL_SLOTS ? 0 : slot,
    argumentsFor: (indexes) => {
      const part = BigInt64Array.from(indexes, (index) => ids[index]);
      return [...head, new Uint8Array(part.buffer)];
    },
  };
  return await finishRead(c, matrix.build(readRemoteRows(owners, call, matrix)));
}

function* readVectors(
  { runners, services, session, isInTransaction, sample }: Caller,
  reader: VectorReader,
  database: number,
): WaitingWork<string | null> {
  const { prefix } = reader;
  const slot = slotOfPrefix(prefix);
  for (let isFirst = true;; isFirst = false) {
    const error = yield* reader.matrix.prepare();
    if (error !== null) return error;
    if (isFirst) reader.start(database);
    const isDone = reader.step();
    if (services.diskReader !== undefined) {
      const isComplete = yield* reader.readFromDisk(services.diskReader, !isInTransaction);
      if (!isComplete && isInTransaction) return DISK_UNAVAILABLE;
    }
    // Check the slot after reading. A migrated slot's keys are deleted only after it has moved, so
    // the keys were complete if the slot is still here.
    const rejection = movedAwayError({ services, session }, slot);
    if (rejection !== null) return rejection;
    if (isDone) break;
    yield null;
  }
  const misses = reader.matrix.rowCount - reader.hits;
  runners.countLookups(reader.hits, misses);
  sample.note(prefix, 0, prefix.length, reader.hits, misses);
  return null;
}

export const VECTOR_COMMANDS = defineCommands("string", [{
  name: "vecget",
  syntax: "FP32=dimensions:integer PREFIX=prefix IDS=ids",
  keys: [keyPrefixes(4, 4, "RO access")],
  flags: ["slow"],
  since: OWN_SINCE,
  complexity: "O(N)",
  summary: "Return the vectors of many numbered keys as one string",
  run: vecget,
  runOnOwners: forwardVecget,
}]);
