// The interfaces through which eviction uses the store and the WAL.
import type { Compactor } from "../compactor.ts";
import type { Shard } from "../shard.ts";
import type { AccessClock } from "./access_clock.ts";
import type { Account } from "../memory/account.ts";
import type { EvictionState } from "./eviction_state.ts";
import type { CacheRules } from "../../config/cache_rules.ts";
import type { DiskState } from "../shared_state/disk_state.ts";
import type { RuleState } from "../shared_state/rule_state.ts";

/** Receives removals in order to log them. Called under the shard's lock. */
export interface VictimSink {
  /**
   * Whether expired keys are logged too. A slot migration must know of every key that is removed.
   */
  readonly logsExpired?: boolean;
  /** Returns whether the WAL has space for this key's removal. If so, `removing()` follows. */
  admits(keyBytes: number, hash: number): boolean;
  /** Called just before the key is removed. */
  removing(shard: Shard, ref: number, hash: number): void;
  /** Publishes the removals since the last call. The lock is still held. */
  publish(): void;
  /** Blocks until the WAL has space. No lock is held. */
  awaitRoom(): void;
}

/** The part of `Store` that the evictor uses. */
export interface EvictableStore {
  readonly shards: readonly Shard[];
  readonly shardMask: number;
  readonly account: Account;
  readonly accessClock: AccessClock;
  readonly ruleState: RuleState;
  readonly disk: DiskState;
  readonly compactor: Compactor;
  readonly eviction: readonly EvictionState[];
  lockWrite(shard: Shard): void;
  unlockWrite(shard: Shard): void;
  isDue(shard: Shard, nowMs: number): boolean;
  tryHold(shard: Shard): boolean;
  release(shard: Shard): void;
  moveRecords(shard: Shard, movesMax: number): void;
  hashOfRecord(shard: Shard, ref: number): number;
  useRules(rules: CacheRules): void;
  diskTotals(): { keyBytes: number };
}
