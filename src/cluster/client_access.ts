// Controls which commands a node's workers may serve, based on its role and the log's health.
import { ProcessState } from "../config/settings.ts";
import {
  LOG_FULL,
  LOG_NEARLY_FULL,
  LOG_OK,
  NODE_REPLICA,
} from "../process/shared_cluster_state.ts";
import type { NodeOptions } from "./node_options.ts";

const READ_ONLY = "READONLY You can't write against a read only replica.";

export class ClientAccess {
  readonly #options: NodeOptions;
  #isReady = false;
  /** The node has served clients before, and currently replies with -LOADING. */
  #isPaused = false;

  constructor(options: NodeOptions) {
    this.#options = options;
  }

  /** Whether the node has ever served clients. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether commands are served, instead of getting -LOADING. */
  get isServing(): boolean {
    return this.#isReady && !this.#isPaused;
  }

  /** Makes the node a replica. Replies that wait for the log are never sent. */
  rejectWrites(): void {
    const { ring, clusterState } = this.#options;
    clusterState.mandateEndsAtMs = -Infinity;
    clusterState.role = NODE_REPLICA;
    ring.setFailed(READ_ONLY);
    clusterState.logState = LOG_OK;
    clusterState.notifyProgress();
  }

  /** Stops serving. Commands get -LOADING until `serve()` is called. */
  pause(): void {
    const { settings, clusterState } = this.#options;
    if (settings.state !== ProcessState.READY) return;
    settings.state = ProcessState.STARTING;
    clusterState.isPaused = true;
    this.#isPaused = true;
  }

  /** Starts or resumes serving. `announce` runs first, so that no client sees the old state. */
  serve(announce: () => void): void {
    if (this.isServing) return;
    const { settings, clusterState, onReady } = this.#options, wasReady = this.#isReady;
    this.#isReady = true;
    this.#isPaused = false;
    announce();
    clusterState.isPaused = false;
    if (!wasReady) return onReady();
    if (settings.state === ProcessState.STARTING) settings.state = ProcessState.READY;
  }

  /**
   * Sets a primary's log state, one of `LOG_*`. `problem` is the error text for rejected commands.
   */
  setLogState(state: number, problem: string): void {
    const { ring, clusterState } = this.#options;
    if (state === clusterState.logState) return;
    // A worker must never see a failed ring with LOG_OK, or it would skip the mandate check.
    if (state === LOG_OK || state === LOG_NEARLY_FULL) {
      ring.setWorking();
      clusterState.logState = state;
    } else {
      clusterState.logState = state;
      ring.setFailed(`${state === LOG_FULL ? "MISCONF" : "CLUSTERDOWN"} ${problem}`);
    }
    clusterState.notifyProgress();
  }

  /**
   * Sets whether deletions are rejected too, for lack of space. Call it only while the log is
   * nearly full.
   */
  setExhausted(isExhausted: boolean, problem: string): void {
    const { ring } = this.#options;
    if (isExhausted === ring.rejectsWrites) return;
    if (isExhausted) ring.setRejecting(`MISCONF ${problem}`);
    else ring.setWorking();
  }
}
