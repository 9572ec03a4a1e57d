// Spreads connections evenly over the workers.
//
// The kernel chooses a worker by a hash of the client's address, so a pool of 16 connections
// reaches only 10 of 16 workers. A worker that has more than its share passes the descriptor of a
// new connection to the one with the fewest.
import type { Settings } from "../../config/settings.ts";
import type { Bus } from "../../process/bus.ts";
import { TOPIC } from "../../process/topics.ts";

/** A connection that was accepted and is not served yet. */
export interface AcceptedClient {
  readonly fd: number;
  readonly address: string;
  readonly localAddress: string;
}

/**
 * A connection is passed on only if this worker has this many times the target's connections. A
 * smaller difference is not worth a message.
 */
const SHARE_TOLERANCE = 1.25;

export class ClientBalancer {
  readonly #settings: Settings;
  readonly #bus: Bus;
  readonly #workerIndex: number;

  constructor(settings: Settings, bus: Bus, workerIndex: number) {
    this.#settings = settings;
    this.#bus = bus;
    this.#workerIndex = workerIndex;
  }

  /**
   * Registers `serve` for the connections that other workers pass to this one. Those connections
   * are already counted.
   */
  listen(serve: (client: AcceptedClient) => void): void {
    this.#bus.reader.listen(TOPIC.connection, (bytes, start, end) => {
      serve(JSON.parse(new TextDecoder().decode(bytes.subarray(start, end))));
    });
    this.#settings.joinBalancing(this.#workerIndex);
  }

  /**
   * Returns true if the client was passed to another worker. Otherwise counts it for this worker.
   */
  passOn(client: AcceptedClient): boolean {
    const target = this.#chooseTarget(), { outbox } = this.#bus;
    if (target !== this.#workerIndex) {
      const bytes = new TextEncoder().encode(JSON.stringify(client));
      if (outbox.reserve([target], bytes.length)) {
        this.#settings.addWorkerClients(target, 1);
        outbox.post(target, TOPIC.connection, bytes);
        return true;
      }
    }
    this.count(1);
    return false;
  }

  /** Adjusts this worker's number of connections. */
  count(change: number): void {
    this.#settings.addWorkerClients(this.#workerIndex, change);
  }

  #chooseTarget(): number {
    let target = this.#workerIndex, fewest = this.#settings.workerClients(target) / SHARE_TOLERANCE;
    for (const other of this.#bus.outbox.others) {
      const count = this.#settings.workerClients(other);
      if (count < fewest) target = other, fewest = count;
    }
    return target;
  }
}
