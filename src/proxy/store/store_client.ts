// The proxy's `EntryStore`. Each call becomes one task, which runs on this node or is divided among
// the shard groups.
import { type EntryHost, EntryRunner } from "../../server/entries/entry_runner.ts";
import { type EntryReply, type EntryTask, PER_RIVAL } from "../../server/entries/entry_task.ts";
import type { BufferBudget } from "../resources/buffer_budget.ts";
import { STORE_WAIT_MS_MAX } from "../resources/proxy_limits.ts";
import type { Sweep } from "../resources/sweep.ts";
import { ServingNodes } from "./serving_nodes.ts";
import { TaskRouter } from "./task_router.ts";
import type * as store from "./entry_store.ts";

export interface StoreClientOptions extends Pick<EntryHost, "engine" | "gate" | "fail" | "pause"> {
  readonly sweep: Sweep;
  readonly budget: BufferBudget;
}

/** The store only counts a key's leases, so the client remembers which it has given up. */
interface HeldLease extends store.Lease {
  isGivenUp?: boolean;
}

export class StoreClient implements store.EntryStore {
  readonly #local: EntryRunner;
  readonly #runner: { run(task: EntryTask): Promise<EntryReply[]> };

  constructor(options: StoreClientOptions) {
    const { engine, sweep, budget } = options;
    const limit: EntryHost["limit"] = (waiting) => sweep.limit(waiting, STORE_WAIT_MS_MAX);
    const local = this.#local = new EntryRunner({ ...options, pool: budget.pool, limit });
    const { cluster, metrics } = engine.services;
    const servingNodes = new ServingNodes(metrics.memory.proxy.serving);
    this.#runner = cluster === null ? local : new TaskRouter({ ...options, local, servingNodes });
  }

  read(keys: readonly string[], options: store.ReadOptions): Promise<store.ReadResult[]> {
    const verb = options.isLookup ? "lookup" : "read";
    const space = { memory: options.memory, leftBytes: options.bytesMax };
    const allowsReplica = options.allowsReplica ?? options.isLookup;
    return this.#runner.run({ verb, keys, space, allowsReplica }) as Promise<store.ReadResult[]>;
  }

  async claim(keys: readonly string[], verb: store.ClaimMode): Promise<store.ClaimResult[]> {
    return (await this.#runner.run({ verb, keys })).map((reply, i) => {
      if (typeof reply !== "number") return reply as store.ClaimResult;
      const rivalCount = Math.floor(reply / PER_RIVAL);
      return { key: keys[i], token: reply >>> 0, rivalCount, isGivenUp: false };
    });
  }

  update(leases: readonly HeldLease[], verb: store.LeaseAction): Promise<store.LeaseState[]> {
    const keys = leases.map(({ key }) => key);
    const tokens = leases.map(({ token, isGivenUp }) => isGivenUp ? 0 : token);
    if (verb === "release") { for (const lease of leases) lease.isGivenUp = true; }
    return this.#runner.run({ verb, keys, tokens }) as Promise<store.LeaseState[]>;
  }

  async interrupt(keys: readonly string[]): Promise<void> {
    await this.#runner.run({ verb: "interrupt", keys });
  }

  async wait(key: string): Promise<store.WaitResult> {
    return (await this.#runner.run({ verb: "wait", keys: [key] }))[0] as store.WaitResult;
  }

  async write(leases: readonly HeldLease[], entries: store.NewEntries): Promise<number> {
    const held = leases.filter(({ isGivenUp }) => !isGivenUp);
    const keys = held.map(({ key }) => key), tokens = held.map(({ token }) => token);
    const replies = await this.#runner.run({ verb: "write", keys, tokens, entries });
    const refused = held.filter((_, i) => replies[i] === "failed");
    if (refused.length > 0) void this.update(refused, "release");
    return replies.reduce((count: number, reply) => reply === "OK" ? count + 1 : count, 0);
  }

  async extend(keys: readonly string[], expiresAtMs: readonly number[]): Promise<void> {
    await this.#runner.run({ verb: "extend", keys, tokens: expiresAtMs });
  }

  async delete(keys: readonly string[]): Promise<void> {
    await this.#runner.run({ verb: "delete", keys });
  }

  /** Makes every later operation fail, because the worker is about to close its WAL. */
  close(): void {
    this.#local.isClosed = true;
  }
}
