// The rule that starts a snapshot once the log's oldest change is old, so that deleted data leaves
// the disk of a quiet server. It serves the WAL and the replication log.
//
// Its times are in the ring, because the WAL thread keeps them until the snapshot thread starts.
import type { Clock } from "../clock.ts";
import type { Settings } from "../config/settings.ts";
import type { WalState } from "../wal/wal_state.ts";

/** The rest after a snapshot, as a multiple of its duration. */
const REST_FACTOR = 100;
/** A flush can be undone from the WAL, which the rule therefore keeps for this long. */
const FLUSH_KEPT_MS = 86_400_000;

export class SnapshotAge {
  readonly #ring: WalState;
  readonly #settings: Pick<Settings, "snapshotAgeS">;
  readonly #clock: Pick<Clock, "readWallMs">;
  #restsUntilMs = -Infinity;

  constructor(
    ring: WalState,
    settings: Pick<Settings, "snapshotAgeS">,
    clock: Pick<Clock, "readWallMs">,
  ) {
    this.#ring = ring;
    this.#settings = settings;
    this.#clock = clock;
  }

  /** Whether a snapshot should start now, if it fits. */
  get isDue(): boolean {
    const ring = this.#ring;
    const changedAtMs = ring.number("changedAtMs");
    const ageMs = this.#settings.snapshotAgeS * 1000;
    if (changedAtMs === 0 || ageMs === 0 || ring.compactPercent === 0) return false;
    const dueAtMs = Math.max(changedAtMs + ageMs, this.#restsUntilMs);
    return this.#clock.readWallMs() >= dueAtMs && !this.hasRecentFlush;
  }

  get hasRecentFlush(): boolean {
    const flushedAtMs = this.#ring.number("flushedAtMs");
    return flushedAtMs !== 0 && this.#clock.readWallMs() < flushedAtMs + FLUSH_KEPT_MS;
  }

  /**
   * Records that the log has a change which no snapshot covers. A flush that has no time yet gets
   * the same time.
   */
  noteChange(atMs: number = Infinity): void {
    const ring = this.#ring;
    const isFirst = ring.number("changedAtMs") === 0;
    const isFlush = ring.number("flushedAtMs") === Infinity;
    if (!isFirst && !isFlush) return;
    const pastMs = Math.min(atMs, this.#clock.readWallMs());
    if (isFirst) ring.setNumber("changedAtMs", pastMs);
    if (isFlush) ring.setNumber("flushedAtMs", pastMs);
  }

  /** Calls `noteChange()` if the WAL has records after its last snapshot. */
  followWal(): void {
    const ring = this.#ring;
    if (ring.number("sequence") >= Math.max(1, ring.number("snapshotSequence"))) this.noteChange();
  }

  /** Forgets the changes so far, which a snapshot covers. */
  cover(): void {
    this.#ring.setNumber("changedAtMs", 0);
  }

  /** Starts the rest after a snapshot. One that has failed is not repeated within the age either. */
  rest(tookMs: number, hasFailed: boolean): void {
    const restMsMin = hasFailed ? this.#settings.snapshotAgeS * 1000 : 0;
    this.#restsUntilMs = this.#clock.readWallMs() + Math.max(tookMs * REST_FACTOR, restMsMin);
  }
}
