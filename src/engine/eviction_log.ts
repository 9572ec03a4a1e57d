// Logs evictions as deletions, so that a restart does not bring the keys back.
import type { EffectLog } from "../wal/effects.ts";
import { type KeyRange, record, type Shard, type VictimSink } from "../store/store.ts";

/** The WAL size of a deletion, without its key. */
const REMOVAL_BYTES = 64;
/** The WAL space that `awaitRoom()` waits for, which is enough for many deletions. */
const AWAITED_BYTES = 65_536;

export class EvictionLog implements VictimSink {
  /** The WAL space that the running command has reserved, which evictions must not use. */
  keptBytes = 0;
  nowMs = 0;

  readonly #effects: EffectLog;
  /** The key being logged. The object is reused, and refers to the key's bytes in its shard. */
  readonly #key: KeyRange = {
    hash: 0,
    database: 0,
    view: new DataView(new ArrayBuffer(8)),
    start: 0,
    end: 0,
  };

  constructor(effects: EffectLog, readonly logsExpired = false) {
    this.#effects = effects;
  }

  admits(keyBytes: number): boolean {
    return this.#effects.admitEviction(
      this.keptBytes,
      REMOVAL_BYTES + keyBytes,
      this.nowMs,
    );
  }

  removing(shard: Shard, ref: number, hash: number): void {
    const key = this.#key;
    key.view = shard.view;
    key.hash = hash;
    key.database = record.databaseOf(shard, ref);
    key.start = record.keyStartOf(shard, ref);
    key.end = key.start + record.keyBytesOf(shard, ref);
    this.#effects.remove(shard.number, key);
  }

  publish(): void {
    this.#effects.publish();
  }

  awaitRoom(): void {
    this.#effects.admitBlocking(this.keptBytes + AWAITED_BYTES, this.nowMs);
  }
}
