// A store's shared memory, which the process reserves once and each thread opens.
import { createClockMemory } from "../clock.ts";
import { createHashKey } from "../runtime/hash_seed.ts";
import { AccessClock, createAccessClockMemory } from "./eviction/access_clock.ts";
import { Account } from "./memory/account.ts";
import { type BankMemory, Banks, createBankMemory } from "./memory/bank.ts";
import { chargeIndex } from "./buckets/bucket_index.ts";
import { ChangeListeners } from "./change_listeners.ts";
import * as L from "./layout.ts";
import { createLeaseMemory, LEASE_TABLE_BYTES } from "./shared_state/lease_table.ts";
import { createEvictionMemory } from "./eviction/eviction_state.ts";
import { createLongScriptMemory } from "./shared_state/long_script_table.ts";
import {
  createSchemaMemory,
  type SchemaMemory,
  SchemaTable,
  schemaTableBytes,
} from "./rows/schema_table.ts";
import { createShardMemories, Shard, shardBytes, type ShardMemory } from "./shard.ts";
import { createSlotCountMemory } from "./slot_counts.ts";
import { keyCapacity, planStore, schemaCapacityBytes, type StoreSizing } from "./store_plan.ts";
import { createStringTableMemory, STRING_TABLE_BYTES } from "./shared_state/string_table.ts";
import { createWaitMemory, waitTableBytes } from "./shared_state/wait_table.ts";
import { createDiskMemory, type DiskOptions } from "./shared_state/disk_state.ts";
import { createRuleStateMemory } from "./shared_state/rule_state.ts";
import { createPlacementMemory, PlacementTable } from "./shared_state/placement_table.ts";
import { createChangeMarkMemory } from "./shared_state/change_marks.ts";
import { createRenameGateMemory } from "./shared_state/rename_gate.ts";

/** The buffers that are posted to each thread that uses the store. */
export interface StoreMemory {
  readonly shards: readonly ShardMemory[];
  readonly banks: BankMemory;
  readonly schemas: SchemaMemory;
  readonly account: SharedArrayBuffer;
  /** The shared monotonic clock: the latest time that any thread has used. */
  readonly clock: SharedArrayBuffer;
  readonly accessClock: SharedArrayBuffer;
  readonly eviction: SharedArrayBuffer;
  readonly scripts: SharedArrayBuffer;
  readonly functions: SharedArrayBuffer;
  readonly longScripts: SharedArrayBuffer;
  readonly searches: SharedArrayBuffer;
  /** Clients that are blocked on keys. */
  readonly waits: SharedArrayBuffer;
  readonly leases: SharedArrayBuffer;
  readonly placements: SharedArrayBuffer;
  readonly renameGate: SharedArrayBuffer;
  readonly changeMarks: SharedArrayBuffer;
  readonly ruleState: SharedArrayBuffer;
  readonly disk: SharedArrayBuffer;
  /** The number of keys in each hash slot (see `slot_counts.ts`), or null outside a cluster. */
  readonly slotCounts: SharedArrayBuffer | null;
  /** The random 64-bit key of the hash function. */
  readonly hashKey: readonly [number, number];
}

export interface StoreOptions extends StoreSizing {
  /** The size of the WAL ring, which takes memory in addition to the keys. */
  readonly ringBytes?: number;
  /** The disk cache's options. Absent if the disk cache is off. */
  readonly disk?: DiskOptions | undefined;
  /**
   * Whether the store is long-lived. If so, startup may spend some milliseconds per GiB to allocate
   * memory in which large values are copied faster.
   */
  readonly isServing?: boolean;
  /** Whether keys are also counted by hash slot, for a cluster node. */
  readonly countsSlots?: boolean;
  /** Whether hashes with the same fields share their names from the start. The default is true. */
  readonly sharesNames?: boolean;
  /** For tests: a fixed key for the hash function. */
  readonly hashKey?: readonly [number, number];
  /** For tests: the initial value of each shard's lock word. */
  readonly lockStart?: number;
  /** The initial tick of the access clock. */
  readonly tickStart?: number;
}

/** The number of string tables: one each for scripts, functions and search indexes. */
const STRING_TABLE_COUNT = 3;
/** The sizes of unused tables in a keys-only store. They still need space for their headers. */
const EMPTY_TABLE_BYTES = 64;
const EMPTY_PARTITION_BYTES = 16_384;

/** Returns the address space that `createStoreMemory()` reserves, except for a few small tables. */
export function storeReservationBytes(options: StoreOptions): number {
  const { shardCount, bankBytes, bankCount, reachBytes } = planStore(options);
  const tableBytes = options.isKeysOnly === true
    ? 0
    : STRING_TABLE_COUNT * STRING_TABLE_BYTES + waitTableBytes(shardCount) + LEASE_TABLE_BYTES +
      schemaTableBytes(schemaCapacityBytes(options));
  return bankCount * bankBytes + shardCount * shardBytes(reachBytes) + tableBytes;
}

/**
 * Reserves the memory of a store. Pages become resident only when they are used. Throws RangeError
 * if the system refuses.
 */
export function createStoreMemory(options: StoreOptions): StoreMemory {
  const { shardCount, bankBytes, bankCount, homeCount, reachBytes } = planStore(options);
  const { isKeysOnly = false } = options,
    stringTableBytes = isKeysOnly ? EMPTY_TABLE_BYTES : STRING_TABLE_BYTES;
  const memory: StoreMemory = {
    shards: createShardMemories(shardCount, reachBytes),
    banks: createBankMemory(bankBytes, bankCount, homeCount, options.isServing),
    schemas: createSchemaMemory(schemaCapacityBytes(options)),
    account: new SharedArrayBuffer(L.ACCOUNT_STRUCT_BYTES),
    clock: createClockMemory(),
    accessClock: createAccessClockMemory(options.tickStart),
    eviction: createEvictionMemory(shardCount),
    scripts: createStringTableMemory(stringTableBytes),
    functions: createStringTableMemory(stringTableBytes),
    longScripts: createLongScriptMemory(),
    searches: createStringTableMemory(stringTableBytes),
    waits: createWaitMemory(
      isKeysOnly ? shardCount * EMPTY_PARTITION_BYTES : waitTableBytes(shardCount),
    ),
    leases: createLeaseMemory(isKeysOnly ? shardCount * EMPTY_PARTITION_BYTES : LEASE_TABLE_BYTES),
    placements: createPlacementMemory(),
    renameGate: createRenameGateMemory(),
    changeMarks: createChangeMarkMemory(!isKeysOnly),
    ruleState: createRuleStateMemory(),
    disk: createDiskMemory(shardCount, options.disk),
    slotCounts: options.countsSlots ? createSlotCountMemory() : null,
    hashKey: options.hashKey ?? createHashKey(),
  };
  const account = new Account(memory.account);
  account.ringBytes = options.ringBytes ?? 0;
  account.limitBytes = options.maxmemoryBytes;
  const { plannedBytes, capacityBytes } = keyCapacity(options);
  account.setCapacity(plannedBytes, capacityBytes);
  const shards = openShards(memory, new ChangeListeners());
  const { schemas } = shards[0];
  schemas.isOn = options.sharesNames ?? !isKeysOnly;
  for (const shard of shards) {
    shard.words[L.LOCK] = options.lockStart ?? 0;
    chargeIndex(shard);
  }
  return memory;
}

/** Creates one thread's views of the shards, which report their changes to `listeners`. */
export function openShards(memory: StoreMemory, listeners: ChangeListeners): Shard[] {
  const account = new Account(memory.account), accessClock = new AccessClock(memory.accessClock);
  const banks = new Banks(memory.banks), addressShift = Math.log2(memory.shards.length);
  const slotCounts = memory.slotCounts && new Int32Array(memory.slotCounts);
  const placements = new PlacementTable(memory.placements, memory.shards.length);
  const schemas = new SchemaTable(memory.schemas, account, memory.shards.length);
  return memory.shards.map((each, number) =>
    new Shard(
      number,
      addressShift,
      account,
      accessClock,
      listeners,
      banks,
      placements,
      schemas,
      each,
      slotCounts,
    )
  );
}
