// Send rounds, which delay replies until all clients that became ready together have been served.
//
// Each send wakes the client's thread, and many clients often share one thread. Waking it for every
// reply took a fifth of the server's time in pipelines of SETs. Sending the replies together wakes
// it once. Redis does the same before it polls.
//
// A round ends in a microtask that its first connection queues. The event loop resolves all reads
// of one poll together, so that microtask runs after the last connection has been served.
//
// When thousands of clients are ready, such as a channel's subscribers, the sends are spread over
// several iterations of the event loop. The runtime defers operations beyond about 128 and polls
// them repeatedly, which took a third of the time of such writes.
import { setImmediate } from "node:timers";

/** A send round ends early once its replies reach this size. */
export const SEND_ROUND_BYTES_MAX = 65_536;
/**
 * The most socket writes per iteration of the event loop. The runtime defers any operations beyond
 * 128 per iteration, and reads count too.
 */
export const SENDS_PER_TURN_MAX = 100;

/**
 * Finished senders are removed once there are this many, because each removal moves all the others.
 */
const FINISHED_SENDERS_MAX = 1024;

export interface Sender {
  /** Called once for each `add()`. Must not throw. */
  send(): void;
}

export class SendRound {
  readonly #senders: Sender[] = [];
  /** The index of the next sender to call. */
  #next = 0;
  #pendingBytes = 0;
  /**
   * Whether some sends are deferred to the next loop iteration. Connections should then await
   * `ended()` before they produce more output.
   */
  isDeferred = false;
  #ended: PromiseWithResolvers<void> | null = null;
  readonly #end = () => {
    if (!this.isDeferred) this.#send();
  };
  readonly #sendDeferred = () => {
    this.isDeferred = false;
    this.#send();
    if (this.isDeferred) return;
    this.#ended?.resolve();
    this.#ended = null;
  };

  /** Resolves once no sends are deferred. */
  ended(): Promise<void> {
    return (this.#ended ??= Promise.withResolvers()).promise;
  }

  /** Schedules `sender` for the end of the round. Ends the round now if many bytes are pending. */
  add(sender: Sender, bytes: number): void {
    this.#pendingBytes += bytes;
    if (this.#senders.push(sender) === 1) queueMicrotask(this.#end);
    // End the round early. Producing this many bytes took time, during which the first clients have
    // been waiting.
    if (this.#pendingBytes >= SEND_ROUND_BYTES_MAX) this.#send();
  }

  /**
   * Calls the next senders in order. Senders that are added after an early end of the round are
   * called by the round's microtask.
   */
  #send(): void {
    const senders = this.#senders, end = Math.min(senders.length, this.#next + SENDS_PER_TURN_MAX);
    this.#pendingBytes = 0;
    while (this.#next < end) senders[this.#next++].send();
    if (end < senders.length && !this.isDeferred) {
      this.isDeferred = true;
      setImmediate(this.#sendDeferred);
    }
    // Remove finished senders even if others remain, because under constant load some always do.
    if (end === senders.length || end >= FINISHED_SENDERS_MAX) {
      senders.splice(0, end);
      this.#next = 0;
    }
  }
}
