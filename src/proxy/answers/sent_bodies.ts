// The large hits that this worker is sending. While memory is contended, the clients of one entry
// share a copy of its body. Each still reads the entry, because it may have been replaced.
import { crc32 } from "node:zlib";
import type { Charge } from "../resources/buffer_budget.ts";
import { PIECE_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { AnswerDescription, Entry } from "../store/cache_entry.ts";

interface SentBody {
  readonly entry: Entry<AnswerDescription>;
  /** The charge of the request that owns the memory. */
  readonly charge: Charge;
  checksum?: number;
}

/** Sharing a shorter body saves little, because each slow client also holds a piece. */
const SHARED_BYTES_MIN = 4 * PIECE_BYTES_MAX;

export class SentBodies {
  readonly #byKey = new Map<string, SentBody>();
  #lastRead: Promise<unknown> = Promise.resolve();

  has(key: string): boolean {
    return this.#byKey.has(key);
  }

  /** Offers a hit to later clients, until its `charge` is released. */
  offer(key: string, entry: Entry<AnswerDescription>, charge: Charge): void {
    if (entry.body.length < SHARED_BYTES_MIN || charge.onReleased !== null) return;
    const sent = { entry, charge };
    this.#byKey.set(key, sent);
    charge.onReleased = (): void => {
      if (this.#byKey.get(key) === sent) this.#byKey.delete(key);
    };
  }

  /** Returns an equal entry that is being sent, and frees this one. Otherwise returns `entry`. */
  share(key: string, entry: Entry<AnswerDescription>, charge: Charge): Entry<AnswerDescription> {
    const sent = this.#byKey.get(key);
    if (
      sent?.entry.description.storedAtMs !== entry.description.storedAtMs ||
      charge.onReleased !== null
    ) return entry;
    sent.checksum ??= crc32(sent.entry.body);
    if (sent.checksum !== crc32(entry.body)) return entry;
    charge.freeBlocks();
    sent.charge.keep();
    charge.onReleased = (): void => sent.charge.endKeep();
    return { description: entry.description, body: sent.entry.body };
  }

  /** Runs reads one after another, so that they need memory for only one temporary copy. */
  inOrder<Result>(read: () => Promise<Result>): Promise<Result> {
    const result = this.#lastRead.then(read);
    this.#lastRead = result.then(() => {}, () => {});
    return result;
  }
}
