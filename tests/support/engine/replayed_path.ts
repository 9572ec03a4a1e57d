// A worker's path with a log on a disk in memory, and what a replay of that log leads to; it knows no command.
import assert from "node:assert/strict";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { writeSnapshot } from "../../../src/persistence/snapshot_writer.ts";
import { createStoreMemory } from "../../../src/store/store.ts";
import { SERVER_ID } from "./log_maker.ts";
import { LoggedPath } from "./logged_path.ts";
import { StoreAccess } from "../store/store_access.ts";
import { stateOf } from "../store/store_state.ts";

/** Small: a quarter of it is the longest group that lies in the ring itself. */
const RING_BYTES = 2 ** 20;

/** What the log leads to is held against what its path has. */
export class ReplayedPath extends LoggedPath {
  #memory = createStoreMemory({ maxmemoryBytes: 2 ** 26, maxValueBytes: 2 ** 20, shardCount: 2 });

  constructor(flags: readonly string[] = [], ringBytes = RING_BYTES) {
    super(flags, ringBytes);
  }

  /** Runs a request, and has the log written. */
  run(request: string): string {
    const replies = this.path.replies(request);
    this.write();
    return replies;
  }

  /** Makes a snapshot; `between` runs whenever no lock is held. The log is replayed from its beginning onto it. */
  snapshot(between: () => void): void {
    const table = Uint8Array.from({ length: 16 }, (_, i) => i), { store } = this.path.engine;
    const options = { disk: this.disk, store, serverId: SERVER_ID, sequence: 1, nowMs: 1, table };
    const { temporaryName, name } = writeSnapshot({ ...options, pause: between });
    this.disk.rename(temporaryName, name);
  }

  /** The state that the log leads to, replayed so many times. */
  replayed(times: number, nowMs = 1): string {
    this.sync();
    const access = new StoreAccess(this.#memory), loader = new EntryLoader(access.store, 32_768);
    access.store.flush(-1);
    for (let i = 0; i < times; i++) {
      const result = recover(this.disk, loader);
      assert.ok("ok" in result, JSON.stringify(result));
    }
    // What a replay leaves behind of hashes that were emptied goes with what has expired.
    for (const shard of access.store.shards) access.store.sweepAll(shard, nowMs);
    return stateOf(access, null);
  }
}

/** A request as clients send it. */
export function command(...words: readonly (string | number)[]): string {
  const parts = words.map((word) => `$${String(word).length}\r\n${word}\r\n`);
  return `*${words.length}\r\n${parts.join("")}`;
}
