// Extends the TTL of the checked vectors that requests have used, after those have been answered.
import { VECTOR_AGE_MS_MAX, VECTOR_TTL_MS } from "../../config/proxy_settings.ts";
import { PROXY_RENEWAL_MS_MIN } from "../../limits.ts";
import type { Sweep } from "../resources/sweep.ts";
import type { EntryStore } from "../store/entry_store.ts";
import type { WarrantyClock } from "./warranty_clock.ts";

/** While the store is slow, further keys are left to their next use. Each takes about 200 bytes. */
const WAITING_KEYS_MAX = 65_536;
/** The store ignores early renewals. To spare it most, a worker tries a key once in this time. */
const ATTEMPT_PERIOD_MS = 3_600_000;
const ATTEMPT_SLOTS = 2 ** 16;

/** What the checks of a request know about its entries. */
interface Checks {
  readonly startedAtMs: number;
  renews(storedAtMs: number): boolean;
}

export class Renewals {
  readonly #store: EntryStore;
  readonly #sweep: Sweep;
  readonly #clock: WarrantyClock;
  /** The new expiry times, by key. */
  #waiting = new Map<string, number>();
  #running: Promise<void> | null = null;
  /** Tags of the keys that were tried, combined with the period. */
  readonly #attempts = new Int32Array(ATTEMPT_SLOTS);

  constructor(store: EntryStore, sweep: Sweep, clock: WarrantyClock) {
    this.#clock = clock;
    this.#store = store;
    this.#sweep = sweep;
  }

  /** Notes an entry that is served. Only a vector under a warranty is renewed. */
  noteUse(checks: Checks, key: string, storedAtMs: number): void {
    if (checks.startedAtMs - storedAtMs < PROXY_RENEWAL_MS_MIN) return;
    if (this.#waiting.size < WAITING_KEYS_MAX && checks.renews(storedAtMs)) {
      this.#add(key, storedAtMs);
    }
  }

  #add(key: string, storedAtMs: number): void {
    const nowMs = this.#clock.nowMs();
    // A key ends with a hash in hexadecimal.
    const hash = parseInt(key.slice(-12), 16);
    const slot = hash % ATTEMPT_SLOTS;
    const tag = (hash / ATTEMPT_SLOTS) ^ (nowMs / ATTEMPT_PERIOD_MS);
    if (this.#attempts[slot] === tag) return;
    this.#attempts[slot] = tag;
    const expiresAtMs = Math.min(nowMs + VECTOR_TTL_MS, storedAtMs + VECTOR_AGE_MS_MAX);
    this.#waiting.set(key, Math.floor(expiresAtMs));
    this.#running ??= this.#run();
  }

  /** Resolves when the waiting renewals have been tried. */
  async finish(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    await this.#sweep.sleep(0);
    while (this.#waiting.size > 0) {
      const waiting = this.#waiting;
      this.#waiting = new Map();
      await this.#store.extend([...waiting.keys()], [...waiting.values()]);
    }
    this.#running = null;
  }
}
