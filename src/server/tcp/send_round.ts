// Send rounds: delays replies until all clients that became ready together have been served.
//
// Each send wakes its client, and waking clients that share a thread or core one by one took a
// fifth of the server's time in pipelines of SETs. Sending together wakes them once, as Redis does
// before it polls. The event loop resolves the reads of one poll together, so a microtask queued by
// the first connection runs after the last.
//
// When thousands are ready, such as a channel's subscribers, sends are spread over iterations of
// the event loop. Beyond about 128 operations at a time the runtime defers and repeatedly polls
// them, which took a third of the time of such writes.
import { setImmediate } from "node:timers";
import { SEND_ROUND_BYTES_MAX, SENDS_PER_TURN_MAX } from "../../limits.ts";

/**
 * Finished senders are removed once there are this many, because each removal moves all the others.
 */
const FINISHED_KEPT_MAX = 1024;

export interface Sender {
  /** Called once for each `add()`. Must not throw. */
  send(): void;
}

export class SendRound {
  readonly #senders: Sender[] = [];
  /** The index of the next sender to call. */
  #next = 0;
  #bytes = 0;
  /**
   * Whether sends are deferred to the next loop iteration. Producers should then await `ended()`.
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

  /** Schedules `sender` for the end of the round, which is now if many bytes are pending. */
  add(sender: Sender, bytes: number): void {
    this.#bytes += bytes;
    if (this.#senders.push(sender) === 1) queueMicrotask(this.#end);
    // Send early, because producing this much took time, so the first clients have waited long
    // enough.
    if (this.#bytes >= SEND_ROUND_BYTES_MAX) this.#send();
  }

  /**
   * Calls the senders in order. If the round ends early, the microtask handles the senders added
   * afterwards.
   */
  #send(): void {
    const senders = this.#senders, end = Math.min(senders.length, this.#next + SENDS_PER_TURN_MAX);
    this.#bytes = 0;
    while (this.#next < end) senders[this.#next++].send();
    if (end < senders.length && !this.isDeferred) {
      this.isDeferred = true;
      setImmediate(this.#sendDeferred);
    }
    // Under constant load the list never becomes empty.
    if (end === senders.length || end >= FINISHED_KEPT_MAX) {
      senders.splice(0, end);
      this.#next = 0;
    }
  }
}
