// The notices that replace keyspace events for which the queue has no space. Each names a channel or
// a pattern, whose subscribers are disconnected when the notice is delivered.
import { latin1 } from "../bytes/latin1.ts";
import type { Outgoing } from "./outgoing.ts";
import type { NameKind } from "./subscriber.ts";

/** The kind of a notice's message is the sum of this number and the kind of its name. */
export const LOSS_NOTICE = 8;

const NO_DATA = new Uint8Array(0);

export class LossNotices {
  readonly #outgoing: Outgoing;
  /** Every worker gets a notice, because its clients may subscribe while the notice is queued. */
  readonly #allWorkers: Int32Array;
  /** The frame of each name's latest notice. A name has at most one in the queue. */
  readonly #frames = new Map<string, number>();

  constructor(outgoing: Outgoing, workerCount: number) {
    this.#outgoing = outgoing;
    this.#allWorkers = new Int32Array(workerCount).fill(1);
  }

  /** Disconnects the subscribers of a name before they get any message that is queued later. */
  add(kind: NameKind, name: Uint8Array): void {
    const outgoing = this.#outgoing;
    const id = `${kind} ${latin1(name)}`;
    if ((this.#frames.get(id) ?? -1) >= outgoing.framesSent) return;
    if (this.#frames.size === 0) void outgoing.sent().then(() => this.#frames.clear());
    this.#frames.set(id, outgoing.add(LOSS_NOTICE + kind, name, NO_DATA, this.#allWorkers));
  }
}
