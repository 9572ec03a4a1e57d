// The proxy's store as two maps on a simulated clock, with delays and faults.
import { LEASE_MS, PROGRESS_MS } from "../../../../src/proxy/resources/proxy_limits.ts";
import type {
  ClaimMode,
  ClaimResult,
  EntryStore,
  Lease,
  LeaseAction,
  LeaseState,
  NewEntries,
  ReadOptions,
  ReadResult,
  WaitResult,
} from "../../../../src/proxy/store/entry_store.ts";
import type { SimulatedClock } from "./simulated_clock.ts";

interface KeyLeases {
  readonly tokens: Set<number>;
  latest: number;
  endsAtMs: number;
  markEndsAtMs: number;
}

const HEAP = { allocate: (lengthBytes: number) => new Uint8Array(lengthBytes) };

export class SimulatedStore implements EntryStore {
  readonly values = new Map<string, Uint8Array>();
  readonly leases = new Map<string, KeyLeases>();
  readonly operations: string[] = [];
  isFull = false;
  isDown: (key: string) => boolean = () => false;
  /** Returns the delay of an operation's request, and then that of its reply. */
  delayMs: (operation: string) => number = () => 0;
  onWrite: (value: Uint8Array) => void = () => {};
  #lastToken = 0;

  constructor(readonly clock: SimulatedClock) {}

  flush(): void {
    this.values.clear();
    this.leases.clear();
  }

  read(keys: readonly string[], { memory, bytesMax }: ReadOptions): Promise<ReadResult[]> {
    return this.#each("read", keys, (key) => {
      const value = this.values.get(key);
      if (this.isDown(key)) return "failed";
      if (value === undefined) return null;
      if ((bytesMax -= value.length) < 0) return value.length;
      const copy = memory.allocate(value.length);
      copy.set(value);
      return copy;
    });
  }

  claim(keys: readonly string[], mode: ClaimMode): Promise<ClaimResult[]> {
    return this.#each("claim", keys, (key) => {
      if (this.isDown(key)) return "failed";
      if (mode === "vacant" && this.values.has(key)) return "present";
      if (mode === "vacant" && this.#running(key)) return "busy";
      const token = ++this.#lastToken, endsAtMs = this.clock.nowMs() + LEASE_MS;
      const tokens = new Set(mode === "exclusive" ? [] : this.leases.get(key)?.tokens).add(token);
      this.leases.set(key, { tokens, latest: token, endsAtMs, markEndsAtMs: 0 });
      return { key, token, rivalCount: tokens.size - 1 };
    });
  }

  update(leases: readonly Lease[], action: LeaseAction): Promise<LeaseState[]> {
    return this.#each(action, leases, (lease) => this.#update(lease, action));
  }

  async interrupt(keys: readonly string[]): Promise<void> {
    await this.#each("interrupt", keys, (key) => {
      const running = this.#running(key);
      if (running) running.endsAtMs = 0;
    });
  }

  async wait(key: string): Promise<WaitResult> {
    const awaited = this.#running(key);
    for (let ms = 0; awaited && awaited === this.#running(key); ms += 50) {
      if (ms >= PROGRESS_MS) return awaited.markEndsAtMs > this.clock.nowMs() ? "progress" : "busy";
      await this.clock.sleep(50);
    }
    return "ended";
  }

  async write(leases: readonly Lease[], entries: NewEntries): Promise<number> {
    const results = await this.#each("write", leases, (lease) => {
      const isValid = this.leases.get(lease.key)?.tokens.has(lease.token);
      this.#update(lease, "release");
      if (!isValid || this.isFull || this.isDown(lease.key)) return false;
      const value = entries.encode(lease.key, HEAP);
      this.onWrite(value);
      this.values.set(lease.key, value);
      this.leases.delete(lease.key);
      return true;
    });
    return results.filter(Boolean).length;
  }

  /** Nothing expires here. */
  async extend(keys: readonly string[]): Promise<void> {
    await this.#each("extend", keys, () => {});
  }

  async delete(keys: readonly string[]): Promise<void> {
    await this.#each("delete", keys, (key) => this.values.delete(key));
  }

  #update({ key, token }: Lease, action: LeaseAction): LeaseState {
    const all = this.leases.get(key), nowMs = this.clock.nowMs();
    if (!all?.tokens.has(token)) return "lapsed";
    if (this.#running(key)?.latest === token) {
      all.endsAtMs = action === "renew" || action === "progress" ? nowMs + LEASE_MS : 0;
      if (action === "progress") all.markEndsAtMs = nowMs + 2 * PROGRESS_MS;
    }
    if (action === "release") {
      all.tokens.delete(token);
      if (all.tokens.size === 0) this.leases.delete(key);
      return "lapsed";
    }
    return !this.#running(key) ? "suspended" : all.latest === token ? "running" : "overtaken";
  }

  #running(key: string): KeyLeases | undefined {
    const all = this.leases.get(key);
    return all && all.endsAtMs > this.clock.nowMs() ? all : undefined;
  }

  async #each<Item, Result>(
    operation: string,
    items: readonly Item[],
    run: (item: Item) => Result,
  ): Promise<Result[]> {
    this.operations.push(operation);
    await this.clock.sleep(this.delayMs(operation));
    const results = items.map(run);
    await this.clock.sleep(this.delayMs(operation));
    return results;
  }
}
