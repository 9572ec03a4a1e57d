// A single-threaded simulation of the store, the ring and the WAL threads on a simulated disk.
//
// It runs random writes, hash changes, deletions, expiries, transactions and flushes. A model keeps
// the state after each WAL record, so that the result of any crash can be checked.

import assert from "node:assert/strict";
import { cleanUp } from "../../../src/wal/recovery/clean_up.ts";
import { LogWriter, makeSpare } from "../../../src/wal/writer/log_writer.ts";
import { WriterLoop } from "../../../src/wal/writer/writer_loop.ts";
import { recover, type Recovered } from "../../../src/wal/recovery/recovery.ts";
import { InPlaceWriter } from "../../../src/wal/writer/in_place_writer.ts";
import {
  FSYNC_ALWAYS,
  FSYNC_INTERVAL,
  FSYNC_NEVER,
  REQUEST_SPARE,
  REQUEST_STOP,
  REQUEST_SYNC,
  ROLE_FIRST_WORKER,
  ROLE_WAL_THREAD,
} from "../../../src/wal/wal_state.ts";
import { EXPIRE_FIELDS, REMOVE_FIELDS, SET_FIELDS } from "../../../src/wal/effect_kinds.ts";
import { createRingMemory, LOG_WORKING, Ring } from "../../../src/wal/ring.ts";
import { EffectRecorder } from "../../../src/persistence/effect_recorder.ts";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { StoreParts } from "../../../src/persistence/ring_parts.ts";
import { WalCompactor } from "../../../src/persistence/wal_compactor.ts";
import { Clock } from "../../../src/clock.ts";
import { record } from "../../../src/store/store.ts";
import { type SimulatedDisk, Stopped } from "../faults/simulated_disk.ts";
import { openStore, type Random, type StoreAccess, valueRange } from "../store/store_access.ts";
import { type HashField, type HashFields, nameRange, StoreHashes } from "../store/store_hashes.ts";

/** By key: value and expiry. */
type Model = ReadonlyMap<string, string>;

const KEYS = Array.from({ length: 12 }, (_, i) => `key:${i}`);
/** A replay leaves an emptied hash as a key that expired at this time. */
const GONE_MS = 1;
/** A hash of this many fields fits one segment. A larger one gets a directory. */
const FEW_FIELDS = 20;
const MANY_FIELDS = 600;
const RING_BYTES = 1024 * 1024;
const GROUP_BYTES_MAX = 200_000;
/** Small enough that a few commands start a new segment. */
const SEGMENT_BYTES_MAX = 3000;
const SPARE_BYTES = 4096;
const POLICIES = [FSYNC_ALWAYS, FSYNC_ALWAYS, FSYNC_INTERVAL, FSYNC_NEVER];
const INTERVAL_MS = 20;
/** Longer than the WAL and snapshot threads wait before they try a failed disk again. */
const HEAL_MS = 5000;
/** More iterations than any request takes. */
const TURNS_MAX = 100;
const SERVER_ID = new Uint8Array(16).fill(7);

/** The durability guarantees so far: the state after each record, and the last synced record. */
export class Promises {
  readonly models = new Map<number, Model>([[0, new Map()]]);
  last = 0;
  synced = 0;
}

export class SimulatedLog {
  readonly ring = new Ring(createRingMemory(RING_BYTES, -3000));
  readonly #writer: LogWriter;
  readonly #loop: WriterLoop;
  readonly #compactor: WalCompactor;
  /** A worker's writer, which appends to the same segments. */
  readonly #inPlace: InPlaceWriter;
  readonly #recorder: EffectRecorder;
  readonly #hashes: StoreHashes;
  /** Records that are not known to be synced: their sequences, and their ends in the ring. */
  #open: { sequence: number; cursor: number }[] = [];
  #count = 0;
  /** Ends the background sync, if one is running. */
  readonly #syncEnds: (() => void)[] = [];
  #nowMs = 0;
  /** An assertion failure inside a loop, which might mistake it for a disk error. */
  #wrong: unknown = null;

  private constructor(
    readonly disk: SimulatedDisk,
    readonly access: StoreAccess,
    readonly random: Random,
    readonly promises: Promises,
    firstSequence: number,
  ) {
    const { store, memory } = access, { ring } = this, parts = new StoreParts(store);
    this.#recorder = new EffectRecorder(store, ring, () => 0);
    this.#hashes = new StoreHashes(access);
    ring.intervalMs = INTERVAL_MS;
    const writer = this.#writer = new LogWriter({
      disk,
      ring,
      parts,
      serverId: SERVER_ID,
      firstSequence,
      segmentBytesMax: SEGMENT_BYTES_MAX,
    });
    this.#inRole(() => writer.open());
    const nowMs = () => this.#nowMs,
      pass = (ms: number) => {
        this.#nowMs += ms;
      };
    const clock = new Clock(memory.clock, nowMs), log = () => {};
    const waiting = { gather: () => {}, rest: pass, sleep: pass };
    this.#loop = new WriterLoop({ ring, writer, waiting, nowMs, log });
    this.#inPlace = new InPlaceWriter(disk, ring, ROLE_FIRST_WORKER, parts, SEGMENT_BYTES_MAX);
    disk.onSyncStart = (end) => void this.#syncEnds.push(end);
    this.#compactor = new WalCompactor({
      settings: { snapshotAgeS: 0 },
      disk,
      // Too little for a spare of full size: `#prefill()` makes small ones.
      space: () => ({ freeBytes: 2 ** 27, totalBytes: 2 ** 27 }),
      ring,
      store,
      serverId: SERVER_ID,
      table: () => new Uint8Array(16).map((_, i) => i),
      clock,
      nowMs,
      waitDone: (what, number) => this.#waitDone(what, number),
      sleep: () => {},
      pause: () => {
        if (random.below(40) === 0) this.#noting(() => this.command());
        if (random.below(80) === 0) this.#turn();
      },
      log,
    });
  }

  /**
   * Recovers, cleans up and starts a segment, as the server does. Throws if the state breaks a
   * guarantee.
   */
  static start(
    disk: SimulatedDisk,
    random: Random,
    promises: Promises,
    access: StoreAccess,
  ): SimulatedLog {
    const nextSequence = check(disk, promises, access, (found) => cleanUp(disk, found));
    // Lost records are no longer expected.
    for (const sequence of promises.models.keys()) {
      if (sequence >= nextSequence) promises.models.delete(sequence);
    }
    promises.last = nextSequence - 1;
    return new SimulatedLog(disk, access, random, promises, nextSequence);
  }

  /** One random step of a server's life. */
  step(): void {
    const { random, ring } = this, roll = random.below(100);
    if (ring.state !== LOG_WORKING) {
      // A spare that was begun before the failure.
      if (roll < 20) this.#prefill();
      this.#nowMs += HEAL_MS;
      this.#turn();
      this.#compactor.check();
      this.#turn();
    } else if (roll < 60) this.command();
    else if (roll < 75) this.#turn();
    else if (roll < 82) this.sync();
    else if (roll < 86) this.#writeInPlace();
    else if (roll < 90) ring.fsync = POLICIES[random.below(POLICIES.length)];
    else if (roll < 96) this.#compactor.snapshot();
    else this.#prefill();
    this.#lookBack();
  }

  sync(): void {
    const { ring } = this;
    this.#waitDone(REQUEST_SYNC, ring.request(REQUEST_SYNC));
    assert.ok(
      ring.state !== LOG_WORKING || ring.isSynced(ring.tail),
      "what was asked for is synced",
    );
    this.#lookBack();
  }

  /** Stops the WAL thread. */
  close(): void {
    this.#waitDone(REQUEST_STOP, this.ring.request(REQUEST_STOP));
    assert.ok(this.#loop.hasEnded);
    this.#lookBack();
  }

  noteSynced(): void {
    while (this.#open.length > 0 && this.ring.isSynced(this.#open[0].cursor)) {
      this.promises.synced = this.#open.shift()!.sequence;
    }
  }

  /** One iteration of the WAL thread. */
  #turn(): void {
    const { ring, promises } = this, wasWorking = ring.state === LOG_WORKING;
    if (this.random.below(2) === 0) this.#syncEnds.pop()?.();
    this.#loop.step();
    this.noteSynced();
    this.#noting(() => {
      if (ring.state !== LOG_WORKING) {
        const last = this.#writer.sequence - 1;
        if (last === promises.last && !wasWorking) return;
        // A completed snapshot makes everything in memory durable.
        promises.last = last;
        promises.models.set(promises.last, stateOf(this.access));
        this.#open = [];
      } else if (!wasWorking) {
        assert.ok(ring.isSynced(ring.tail), "a reader waits for what the failure took");
        promises.synced = promises.last;
      }
    });
  }

  #waitDone(what: number, number: number): boolean {
    for (let turns = 0; !this.ring.isDone(what, number); turns++) {
      this.#noting(() => assert.ok(turns < TURNS_MAX, `the log's thread does not answer ${what}`));
      this.#turn();
    }
    return true;
  }

  /** Writes the WAL as a worker does while its replies wait. */
  #writeInPlace(): void {
    if (this.random.below(4) === 0) this.#inPlace.closeOldSegment();
    if (this.ring.fsync !== FSYNC_ALWAYS) this.#inPlace.append();
    const before = this.ring.head, isWritten = this.#inPlace.write();
    this.noteSynced();
    const { head } = this.ring;
    if (this.ring.fsync !== FSYNC_ALWAYS) assert.equal(isWritten, false);
    else assert.equal(isWritten, head !== before && this.ring.isSynced(head), "written is synced");
  }

  #noting(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#wrong ??= error;
      throw error;
    }
  }

  /** Rethrows an assertion failure that a loop has mistaken for a disk error. */
  #lookBack(): void {
    this.noteSynced();
    if (this.#wrong !== null) throw this.#wrong;
    if (this.disk.operations >= this.disk.stopAt) throw new Stopped();
  }

  /** Runs a random command as one record, unless the WAL has failed. */
  command(): void {
    if (this.ring.state !== LOG_WORKING) return;
    const { access, random } = this, recorder = this.#recorder;
    assert.ok(recorder.admit(GROUP_BYTES_MAX, 0), "no room in the ring");
    const roll = random.below(100), key = KEYS[random.below(KEYS.length)];
    if (roll < 35) this.#put(key);
    else if (roll < 50) this.#changeHash(key);
    else if (roll < 65) {
      if (!access.remove(key)) return;
      recorder.remove(0, access.key(key));
    } else if (roll < 80) {
      const expiresAtMs = random.below(2) * (1e12 + random.below(1e9));
      if (!access.expire(key, expiresAtMs)) return;
      recorder.expire(0, access.key(key), expiresAtMs);
    } else if (roll < 97) {
      for (let i = random.below(8); i >= 0; i--) this.#put(KEYS[random.below(KEYS.length)]);
    } else {
      access.store.flush(-1);
      recorder.flush(-1);
    }
    recorder.publish();
    const sequence = ++this.promises.last;
    this.promises.models.set(sequence, stateOf(access));
    this.#open.push({ sequence, cursor: this.ring.tail });
  }

  #put(key: string): void {
    const { access, random } = this, kind = random.below(20);
    const bytes = kind === 0 ? 20_000 : kind < 3 ? 1000 : random.below(40);
    const value = new TextEncoder().encode(`${key}#${++this.#count}${"v".repeat(bytes)}`);
    const expiresAtMs = random.below(3) === 0 ? 1e12 + random.below(1e9) : 0;
    assert.ok(access.put(key, value, { expiresAtMs }), "no memory");
    const range = access.key(key);
    this.#recorder.put(access.shardOf(range).number, range);
  }

  /**
   * Changes fields as commands do: a new hash is logged whole, and an emptied one as a deletion.
   */
  #changeHash(name: string): void {
    const { access, random } = this, hashes = this.#hashes, recorder = this.#recorder;
    const key = access.key(name), shard = access.shardOf(key).number, old = hashes.get(key);
    const names = old === null ? [] : [...old.keys()], roll = random.below(10);
    if (old === null || roll === 0) {
      const count = random.below(4) === 0 ? MANY_FIELDS : 1 + random.below(FEW_FIELDS);
      const fields = Array.from({ length: count }, () => this.#field());
      assert.ok(hashes.put(key, fields, random.below(2) * 1e12), "no memory");
      recorder.put(shard, key);
    } else if (roll < 6) {
      const fields = Array.from({ length: 1 + random.below(5) }, () => this.#field());
      assert.ok(hashes.set(key, fields), "no memory");
      recorder.elements(SET_FIELDS, key, fields.length);
      for (const { name } of fields) {
        const told = hashes.get(key)!.get(name)!,
          from = nameRange(name),
          to = valueRange(told.value);
        const { expiresAtMs } = told;
        recorder.field(from.view, from.start, from.end, expiresAtMs, to.view, to.start, to.end);
      }
    } else if (roll < 8) {
      const gone = names.filter(() => random.below(names.length > FEW_FIELDS ? 8 : 2) < 7);
      if (gone.length === 0) gone.push(names[0]);
      if (hashes.remove(key, gone) === 0) return recorder.remove(shard, key);
      recorder.elements(REMOVE_FIELDS, key, gone.length);
      for (const each of gone) {
        const { view, start, end } = nameRange(each);
        recorder.fieldName(view, start, end);
      }
    } else {
      const each = names[random.below(names.length)], range = nameRange(each);
      const expiresAtMs = random.below(2) * (1e12 + random.below(1e9));
      assert.ok(hashes.expire(key, each, expiresAtMs));
      recorder.elements(EXPIRE_FIELDS, key, 1);
      recorder.fieldExpiry(range.view, range.start, range.end, expiresAtMs);
    }
  }

  #field(): HashField {
    const { random } = this, bytes = random.below(30) === 0 ? 3000 : random.below(20);
    const expiresAtMs = random.below(4) === 0 ? 1e12 + random.below(1e9) : 0;
    const name = `field ${random.below(MANY_FIELDS * 2)}`;
    return { name, expiresAtMs, value: random.bytes(bytes) };
  }

  #prefill(): void {
    if (this.ring.number("hasSpare") !== 0) return;
    try {
      makeSpare(this.disk, SPARE_BYTES);
    } catch (error) {
      if (error instanceof Stopped) throw error;
      return;
    }
    this.#waitDone(REQUEST_SPARE, this.ring.request(REQUEST_SPARE));
  }

  #inRole(run: () => void): void {
    this.ring.waitForRole(ROLE_WAL_THREAD);
    try {
      run();
    } finally {
      this.ring.releaseRole();
    }
  }
}

export function openSmallStore(): StoreAccess {
  // Few shards: the runtime does not count shared memory, so thousands of stores are collected
  // late.
  return openStore({ shardCount: 2, maxmemoryBytes: 4 * 2 ** 20, maxValueBytes: 2 ** 17 });
}

/**
 * Recovers into the emptied store, without changing the disk. Throws if the state breaks a
 * guarantee.
 */
export function check(
  disk: SimulatedDisk,
  promises: Promises,
  access: StoreAccess,
  then: (recovered: Recovered["ok"]) => void = () => {},
): number {
  access.store.flush(-1);
  const recovered = recover(disk, new EntryLoader(access.store, 1024, 0));
  if ("error" in recovered) assert.fail(`the start is refused: ${recovered.error}`);
  const sequence = recovered.ok.nextSequence - 1;
  assert.ok(
    sequence >= promises.synced,
    `up to ${sequence} is there, up to ${promises.synced} was promised`,
  );
  const expected = promises.models.get(sequence);
  assert.ok(expected !== undefined, `sequence ${sequence} was never given`);
  assert.deepEqual(stateOf(access), expected, `state after sequence ${sequence}`);
  then(recovered.ok);
  return recovered.ok.nextSequence;
}

function stateOf(access: StoreAccess): Model {
  const state = new Map<string, string>(), hashes = new StoreHashes(access);
  for (const name of KEYS) {
    const key = access.key(name), fields = hashes.get(key);
    const text = fields === null ? textOf(access.get(name)) : textOfFields(fields);
    if (text === null) continue;
    const shard = access.shardOf(key);
    const expiresAtMs = record.expiresAtMsOf(shard, access.store.find(shard, key, 0, 0));
    state.set(name, `${text} until ${expiresAtMs}`);
  }
  return state;
}

function textOf(value: Uint8Array | null): string | null {
  return value === null ? null : new TextDecoder().decode(value);
}

/** Returns null if every field expires before the end. */
function textOfFields(fields: HashFields): string | null {
  const lines: string[] = [];
  for (const [name, { value, expiresAtMs }] of fields) {
    if (expiresAtMs !== GONE_MS) lines.push(`${name}=${value.toBase64()} until ${expiresAtMs}`);
  }
  return lines.length === 0 ? null : lines.sort().join("\n");
}
