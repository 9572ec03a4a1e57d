// The rule that starts a snapshot once the log's oldest change is old, so that deleted data leaves
// the disk of a quiet server. It serves the WAL and the replication log.
//
// Its times are in the ring, because the WAL thread keeps them until the snapshot thread starts.
import type { Clock } from "../clock.ts";
import type { Settings } from "../config/settings.ts";
import type { WalState } from "../wal/wal_state.ts";

/** The rest after a snapshot, as a multiple of its duration. */
const REST_FACTOR = 100;
/**
 * A flush can be undone from the WAL, which the rule therefore keeps for a day after the first flush
 * and an hour after the latest. The bound, from the first, keeps regular flushes from renewing that.
 */
const FIRST_FLUSH_KEPT_MS = 86_400_000;
const LATEST_FLUSH_KEPT_MS = 3_600_000;
const FLUSH_KEPT_MS_MAX = 2 * FIRST_FLUSH_KEPT_MS;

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
    return this.#clock.readWallMs() >= dueAtMs && !this.keepsFlush;
  }

  /** Whether the log is kept so that a flush can be undone. */
  get keepsFlush(): boolean {
    const firstAtMs = this.#ring.number("firstFlushedAtMs");
    if (firstAtMs === 0) return this.hasNewFlush;
    const latestAtMs = this.#ring.number("flushedAtMs");
    const untilMs = Math.max(firstAtMs + FIRST_FLUSH_KEPT_MS, latestAtMs + LATEST_FLUSH_KEPT_MS);
    return this.#clock.readWallMs() < Math.min(untilMs, firstAtMs + FLUSH_KEPT_MS_MAX);
  }

  /** Whether a flush waits for its time from `noteChange()`. */
  get hasNewFlush(): boolean {
    return this.#ring.number("flushedAtMs") === Infinity;
  }

  /**
   * Records that the log has a change which no snapshot covers. A flush that has no time yet gets
   * the same time.
   */
  noteChange(atMs: number = Infinity): void {
    const ring = this.#ring;
    const isFirst = ring.number("changedAtMs") === 0;
    const isFlush = this.hasNewFlush;
    if (!isFirst && !isFlush) return;
    const pastMs = Math.min(atMs, this.#clock.readWallMs());
    if (isFirst) ring.setNumber("changedAtMs", pastMs);
    if (!isFlush) return;
    ring.setNumber("flushedAtMs", pastMs);
    if (ring.number("firstFlushedAtMs") === 0) ring.setNumber("firstFlushedAtMs", pastMs);
  }

  /** Calls `noteChange()` if the WAL has records after its last snapshot. */
  followWal(): void {
    const ring = this.#ring;
    if (ring.number("sequence") >= Math.max(1, ring.number("snapshotSequence"))) this.noteChange();
  }

  /** Forgets the changes so far, which a snapshot covers. If it lacks the latest flush, that is the first. */
  cover(lacksFlush: boolean = false): void {
    const ring = this.#ring;
    const flushedAtMs = ring.number("flushedAtMs");
    ring.setNumber("changedAtMs", 0);
    ring.setNumber("firstFlushedAtMs", lacksFlush && flushedAtMs < Infinity ? flushedAtMs : 0);
  }

  /** Starts the rest after a snapshot. One that has failed is not repeated within the age either. */
  rest(tookMs: number, hasFailed: boolean): void {
    const restMsMin = hasFailed ? this.#settings.snapshotAgeS * 1000 : 0;
    this.#restsUntilMs = this.#clock.readWallMs() + Math.max(tookMs * REST_FACTOR, restMsMin);
  }
}
