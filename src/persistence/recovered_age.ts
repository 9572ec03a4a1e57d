// The age of a recovered WAL, so that restarts neither postpone nor hasten its snapshot. Records
// have no times, so each counts as written when its segment was last modified.
import { sequenceOfName } from "../wal/files/segment.ts";
import type { Recovered } from "../wal/recovery/recovery.ts";
import type { WalState } from "../wal/wal_state.ts";
import type { SnapshotAge } from "./snapshot_age.ts";

/** `flushSequences` are those of the first and the last record with a flush, if there is one. */
export function recoverAge(
  age: SnapshotAge,
  ring: WalState,
  { segments, snapshotSequence, nextSequence }: Recovered["ok"],
  flushSequences: readonly number[],
  modifiedAtMs: (name: string) => number,
): void {
  const timeOf = (sequence: number): number =>
    modifiedAtMs(segments.findLast((name) => sequenceOfName(name, "wal")! <= sequence)!);
  const firstSequence = Math.max(1, snapshotSequence);
  if (firstSequence >= nextSequence) return;
  age.noteChange(timeOf(firstSequence));
  for (const sequence of flushSequences) {
    ring.noteFlush();
    age.noteChange(timeOf(sequence));
  }
}
