// Logs what eviction lets go: as removals, so that a restart does not bring it back.
import type { EffectKey, EffectLog } from "../wal/effects.ts";
import { record, type Shard, type VictimSink } from "../store/store.ts";

/** What a removal takes beside its key. */
const REMOVAL_BYTES = 64;
/** Room that is waited for: enough for some removals. */
const AWAITED_BYTES = 65_536;

interface Key extends EffectKey {
  hash: number;
  database: number;
  view: DataView;
  start: number;
  end: number;
}

export class EvictionLog implements VictimSink {
  /** Room that the running command was granted for its own effects, which removals must leave. */
  keptBytes = 0;
  nowMs = 0;

  readonly #effects: EffectLog;
  /** By shard: keys are read from where they lie. */
  readonly #key: Key = {
    hash: 0,
    database: 0,
    view: new DataView(new ArrayBuffer(8)),
    start: 0,
    end: 0,
  };

  constructor(effects: EffectLog) {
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
