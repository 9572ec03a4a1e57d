// Reads the rows of HMATRIX or HROWS from this node, with the side effects that HMGET has for each key.
import type { WaitingWork } from "../../runtime/pacing.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { CommandContext } from "../context/context.ts";
import { inCurrentDatabase } from "../context/current_database.ts";
import { LookupSample } from "../context/lookup_sample.ts";
import { MISSING, UNREADABLE } from "../context/matrix_reply.ts";
import type { RowCall } from "./row_call.ts";
import type { RowOutput } from "./row_output.ts";
import { RowReader } from "./row_reader.ts";

/** Returns null, or an error. Start it before the context serves another command. */
export function readLocalRows(
  c: CommandContext,
  call: RowCall,
  output: RowOutput,
): WaitingWork<string | null> {
  const { store, runners, session, isInTransaction, nowMs } = c;
  const { keyEvents } = c.services.messages;
  const { text, keys: { starts, ends } } = call;
  const { counters } = runners.metrics;
  const sample = new LookupSample(c);
  const reader = new RowReader(c, call, output, (index, status, database) => {
    const isHit = status !== MISSING;
    if (!session.isBrowsing) counters[isHit ? COUNTER.hits : COUNTER.misses]++;
    if (status === UNREADABLE) counters[COUNTER.unreadableRows]++;
    sample.note(text, starts[index], ends[index], isHit ? 1 : 0, isHit ? 0 : 1);
    if (!isHit && keyEvents.wantsMisses) keyEvents.missed(database, call.keyAt(index));
  });
  const clock = (): number => isInTransaction ? nowMs : Math.max(nowMs, runners.clock.nowMs());
  return inCurrentDatabase(c, (database, isRestart) => {
    if (isRestart) call.hashKeys(store, database);
    return readAll(reader, output, database, clock);
  });
}

function* readAll(
  reader: RowReader,
  output: RowOutput,
  database: number,
  nowMs: () => number,
): WaitingWork<string | null> {
  // The output must not be touched before `prepare()` has confirmed that it still has its memory.
  let error = yield* output.prepare(reader.rowCount);
  if (error !== null) return error;
  if (reader.rowCount > 0) output.clear();
  reader.start(database);
  while (error === null && !reader.step(nowMs())) {
    yield null;
    error = yield* output.prepare(reader.rowCount);
  }
  return error;
}
