// An engine with one large hash, `h`, whose fields expire. It counts accesses to the store's memory.
import type { Shard, Store } from "../../../src/store/store.ts";
import { EnginePath } from "./engine_path.ts";

const FIELDS_PER_COMMAND = 500;

export class ExpiringHash {
  readonly path: EnginePath;
  readonly store: Store;

  /** Creates the fields `f0`, `f1`, ... with the value 1. `fields` is a multiple of 500. */
  constructor(fields: number, ttlMs: number, flags: readonly string[] = []) {
    this.path = new EnginePath(null, ["--maxmemory", "64mb", ...flags]);
    this.store = this.path.engine.store;
    for (let from = 0; from < fields; from += FIELDS_PER_COMMAND) {
      const pairs = Array.from({ length: FIELDS_PER_COMMAND }, (_, i) => `f${from + i} 1`);
      this.run(`HSETEX h PX ${ttlMs} FIELDS ${pairs.length} ${pairs.join(" ")}`);
    }
  }

  /** Runs a command, and returns the lines of its reply joined by spaces. */
  run(command: string): string {
    return this.path.replies(`${command}\r\n`).replaceAll("\r\n", " ").trim();
  }

  /** Deletes all expired fields as active expiry does. */
  sweep(): void {
    for (const shard of this.store.shards) this.store.sweepAll(shard, this.path.clock.nowMs);
  }

  /** Returns how often `work` takes a shard's memory view, which each visit to a part does. */
  accessesOf(work: () => void): number {
    const { shards } = this.store;
    const views = shards.map(({ i32 }) => i32);
    let accesses = 0;
    function get(this: Shard): Int32Array {
      accesses++;
      return views[this.number];
    }
    for (const shard of shards) Object.defineProperty(shard, "i32", { get });
    work();
    for (const shard of shards) Object.defineProperty(shard, "i32", { value: views[shard.number] });
    return accesses;
  }
}
