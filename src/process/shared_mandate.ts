// A worker's view of the primary's mandate.
//
// Each thread's clock has its own origin, so this measures the offset to the cluster thread's clock.
// Measurement error can only shorten the mandate.
import type { SharedClusterState } from "./shared_cluster_state.ts";

export class SharedMandate {
  readonly #clusterState: SharedClusterState;
  readonly #nowMs: () => number;
  /**
   * This thread's clock minus the cluster thread's. It is −Infinity while unknown, so that the
   * mandate counts as expired.
   */
  #clockOffsetMs = -Infinity;
  #asked = 0;
  #askedAtMs = -Infinity;

  constructor(clusterState: SharedClusterState, nowMs: () => number = () => performance.now()) {
    this.#clusterState = clusterState;
    this.#nowMs = nowMs;
  }

  /** Refines the offset between the two clocks. Call it once a second. */
  measure(): void {
    if (this.#asked !== 0) {
      const ms = this.#clusterState.clockAfter(this.#asked);
      // The request preceded the answer, so this is a lower bound of the constant offset.
      if (ms !== null) this.#clockOffsetMs = Math.max(this.#clockOffsetMs, this.#askedAtMs - ms);
    }
    this.#askedAtMs = this.#nowMs();
    this.#asked = this.#clusterState.askClock();
  }

  get isPaused(): boolean {
    return this.#clusterState.isPaused;
  }

  /** Whether all replicas have applied the ring up to `cursor`. */
  isOnAllReplicas(cursor: number): boolean {
    return ((this.#clusterState.everywhere - cursor) | 0) >= 0;
  }

  requestReplicaProgress(): void {
    this.#clusterState.requestReplicaProgress();
  }

  noteWaitingReply(): void {
    this.#clusterState.noteWaitingReply();
  }

  get progress(): number {
    return this.#clusterState.progress;
  }

  progressed(seen: number, timeoutMs: number): Promise<void> {
    return this.#clusterState.progressed(seen, timeoutMs);
  }

  get isHeld(): boolean {
    return this.#nowMs() - this.#clockOffsetMs < this.#clusterState.mandateEndsAtMs;
  }
}
