// The age of a recovered WAL, so that restarts neither postpone nor hasten its snapshot. Records
// have no times, so each counts as written when its segment was last modified.
import { sequenceOfName } from "../wal/files/segment.ts";
import type { Recovered } from "../wal/recovery/recovery.ts";
import type { WalState } from "../wal/wal_state.ts";
import type { SnapshotAge } from "./snapshot_age.ts";

/** `flushSequence` is that of the last record with a flush, or 0. */
export function recoverAge(
  age: SnapshotAge,
  ring: WalState,
  { segments, snapshotSequence, nextSequence }: Recovered["ok"],
  flushSequence: number,
  modifiedAtMs: (name: string) => number,
): void {
  const timeOf = (sequence: number): number =>
    modifiedAtMs(segments.findLast((name) => sequenceOfName(name, "wal")! <= sequence)!);
  const firstSequence = Math.max(1, snapshotSequence);
  if (firstSequence >= nextSequence) return;
  age.noteChange(timeOf(firstSequence));
  if (flushSequence === 0) return;
  ring.noteFlush();
  age.noteChange(timeOf(flushSequence));
}
