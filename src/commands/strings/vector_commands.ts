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
import type { CommandContext } from "../context/context.ts";
import { inCurrentDatabase } from "../context/current_database.ts";
import { MatrixReply } from "../context/matrix_reply.ts";
import { runInTimeSlices } from "../context/turns.ts";
import { movedAwayError, slotOfPrefix } from "../cluster/slot_owner.ts";
import { ID_BYTES, VectorReader } from "./vector_reader.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";

const FLOAT_BYTES = 4;

/** The parts of the context that stay valid while the command yields. */
type Caller = Pick<CommandContext, "runners" | "services" | "session" | "isInTransaction">;

/** VECGET FP32 dimensions PREFIX prefix IDS ids */
function vecget(c: CommandContext): void {
  if (!c.argIs(1, "FP32") || !c.argIs(3, "PREFIX") || !c.argIs(5, "IDS")) {
    return c.reply.error(SYNTAX);
  }
  const dimensions = c.argInteger(2), ids = c.argBytes(6), { settings, config } = c.services;
  if (dimensions !== dimensions) return c.reply.error(NOT_AN_INTEGER);
  const vectorBytes = dimensions * FLOAT_BYTES;
  if (dimensions < 1 || vectorBytes > settings.valueBytesMax) {
    return c.reply.error(VECTOR_DIMENSIONS);
  }
  if (ids.length % ID_BYTES !== 0) return c.reply.error(VECTOR_IDS);
  const prefix = c.argBytes(4);
  if (prefix.length > config.keyBytesMax) return c.reply.error(SYNTAX);
  const matrix = new MatrixReply(c, ids.length / ID_BYTES, vectorBytes, ids.length);
  const reader = new VectorReader(c.store, prefix, ids, matrix, c.nowMs, c.readClock);
  const { runners, services, session, isInTransaction } = c;
  const slot = slotOfPrefix(prefix);
  const caller = { runners, services, session, isInTransaction };
  const work = inCurrentDatabase(c, (database) => readVectors(caller, reader, slot, database));
  runInTimeSlices(c, matrix.build(work));
}

function* readVectors(
  { runners, services, session, isInTransaction }: Caller,
  reader: VectorReader,
  slot: number,
  database: number,
): WaitingWork<string | null> {
  for (let isFirst = true;; isFirst = false) {
    const error = yield* reader.matrix.allocate();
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
  runners.countLookups(reader.hits, reader.matrix.rowCount - reader.hits);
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
}]);
