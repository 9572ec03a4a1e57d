// A worker's request path with an in-memory WAL, and the replay of that WAL.
import assert from "node:assert/strict";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { writeSnapshot } from "../../../src/persistence/snapshot_writer.ts";
import { createStoreMemory } from "../../../src/store/store.ts";
import { SERVER_ID } from "./log_maker.ts";
import { LoggedPath } from "./logged_path.ts";
import { StoreAccess } from "../store/store_access.ts";
import { stateOf } from "../store/store_state.ts";

/** Small, because records above a quarter of this size spill out of the ring. */
const RING_BYTES = 2 ** 20;

/** Compares the replayed WAL with the live store. */
export class ReplayedPath extends LoggedPath {
  #memory = createStoreMemory({ maxmemoryBytes: 2 ** 26, maxValueBytes: 2 ** 20, shardCount: 2 });

  constructor(flags: readonly string[] = [], ringBytes = RING_BYTES) {
    super(flags, ringBytes);
  }

  /** Runs a request and writes the WAL. */
  run(request: string): string {
    const replies = this.path.replies(request);
    this.write();
    return replies;
  }

  /**
   * Takes a snapshot, calling `between` whenever no lock is held. The whole WAL is replayed on top
   * of it.
   */
  snapshot(between: () => void): void {
    const table = Uint8Array.from({ length: 16 }, (_, i) => i), { store } = this.path.engine;
    const options = { disk: this.disk, store, serverId: SERVER_ID, sequence: 1, table };
    const { temporaryName, name } = writeSnapshot({ ...options, pause: between });
    this.disk.rename(temporaryName, name);
  }

  /** Returns the state after replaying the WAL `times` times. */
  replayed(times: number, nowMs = 1): string {
    this.sync();
    const access = new StoreAccess(this.#memory), loader = new EntryLoader(access.store, 32_768);
    access.store.flush(-1);
    for (let i = 0; i < times; i++) {
      const result = recover(this.disk, loader);
      assert.ok("ok" in result, JSON.stringify(result));
    }
    // A replay leaves emptied hashes as expired keys, so sweep them.
    for (const shard of access.store.shards) access.store.sweepAll(shard, nowMs);
    return stateOf(access, null);
  }
}

/** A request as clients send it. */
export function command(...words: readonly (string | number)[]): string {
  const parts = words.map((word) => `$${String(word).length}\r\n${word}\r\n`);
  return `*${words.length}\r\n${parts.join("")}`;
}
