// suite: long
// The WAL on a disk of a few times the data's size, with workers that write flat out and threads
// that lag arbitrarily. The WAL must never take the space that the next snapshot needs, and no
// writer may wait forever.
import assert from "node:assert/strict";
import { Clock } from "../../src/clock.ts";
import { EffectRecorder } from "../../src/persistence/effect_recorder.ts";
import { WalCompactor } from "../../src/persistence/wal_compactor.ts";
import { StoreParts } from "../../src/persistence/ring_parts.ts";
import { INLINE_VALUE_BYTES_MAX } from "../../src/store/store.ts";
import { FSYNC_NEVER, ROLE_WAL_THREAD } from "../../src/wal/wal_state.ts";
import { LogWriter } from "../../src/wal/writer/log_writer.ts";
import { createRingMemory, LOG_WORKING, Ring } from "../../src/wal/ring.ts";
import { ReservingDisk } from "../../src/wal/disk/reserving_disk.ts";
import { WriterLoop } from "../../src/wal/writer/writer_loop.ts";
import { FullDisk } from "../support/faults/full_disk.ts";
import { SERVER_ID } from "../support/engine/log_maker.ts";
import { openStore, type Random, randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";

const MIB = 2 ** 20;
const RUNS = 8, STEPS = 100_000;
/** Each run writes this many times the size of its data. */
const LAPS = 12;
/** A write must be admitted within this many turns of the WAL thread and the snapshot thread. */
const PATIENCE = 40;

/** A simulated server whose threads are scheduled by the random numbers. */
class CrampedServer {
  readonly ring = new Ring(createRingMemory(2 ** 20));
  readonly lines: string[] = [];
  readonly #disk: FullDisk;
  readonly #access;
  readonly #workers: readonly EffectRecorder[];
  readonly #loop: WriterLoop;
  readonly #compactor: WalCompactor;
  readonly #sizes: readonly number[];
  readonly #random: Random;
  /** The mean number of writes per turn of the WAL thread. */
  readonly #logLag: number;
  /** The exclusive limit of writes in each pause of a snapshot. With 1, they all come after it. */
  readonly #restSteps: number;
  /** The most writes between two turns of the snapshot thread. */
  readonly #keeperLag: number;
  #nowMs = 0;
  written = 0;
  refusedInARow = 0;

  constructor(
    random: Random,
    valueBytes: readonly number[],
    diskBytes: number,
    keeperLag = [20, 300][random.below(2)],
    restSteps = [1, 30][random.below(2)],
  ) {
    const maxmemoryBytes = 64 * MIB + 2 * valueBytes.reduce((sum, bytes) => sum + bytes, 0);
    this.#access = openStore({ shardCount: 4, maxmemoryBytes, maxValueBytes: 4 * MIB });
    const { ring } = this, { store, memory } = this.#access, parts = new StoreParts(store);
    this.#random = random;
    this.#sizes = valueBytes;
    this.#logLag = [1, 10, 200][random.below(3)];
    this.#restSteps = restSteps;
    this.#keeperLag = keeperLag;
    this.#disk = new FullDisk(diskBytes);
    this.#workers = Array.from(
      { length: 1 + random.below(4) },
      () => new EffectRecorder(store, ring),
    );
    ring.fsync = FSYNC_NEVER;
    const disk = new ReservingDisk(this.#disk);
    const writer = new LogWriter({ disk, ring, parts, serverId: SERVER_ID, firstSequence: 1 });
    ring.waitForRole(ROLE_WAL_THREAD);
    writer.open();
    ring.releaseRole();
    const nowMs = () => this.#nowMs, clock = new Clock(memory.clock, nowMs);
    const log = (_level: string, text: string) => void this.lines.push(text);
    const waiting = { gather: () => {}, rest: () => {}, sleep: () => {} };
    this.#loop = new WriterLoop({ ring, writer, waiting, nowMs, log });
    // Between a snapshot's rename and the deletion of the files it covers, workers may write all
    // that they are allowed to.
    const syncDirectory = () => {
      for (let i = random.below(this.#keeperLag); i > 0; i--) this.#others();
    };
    this.#compactor = new WalCompactor({
      settings: { snapshotAgeS: 0 },
      disk: Object.assign(Object.create(this.#disk) as FullDisk, { syncDirectory }),
      space: () => ({ freeBytes: this.#disk.freeBytes, totalBytes: diskBytes }),
      ring,
      store,
      serverId: SERVER_ID,
      table: () => new Uint8Array(16),
      clock,
      nowMs,
      waitDone: (what, number) => {
        while (!ring.isDone(what, number)) this.#others();
        return true;
      },
      sleep: () => {},
      pause: () => {
        for (let i = random.below(this.#restSteps); i > 0; i--) this.#others();
      },
      log,
    });
  }

  /** Runs a random number of writes, and then one turn of the snapshot thread. */
  round(): void {
    for (let i = this.#random.below(this.#keeperLag); i > 0; i--) this.#others();
    this.look();
  }

  look(): void {
    this.#nowMs += 100;
    this.#compactor.check();
  }

  logTurn(): void {
    this.#loop.step();
  }

  /** Runs a SET. Returns false if it is not admitted for lack of space. */
  write(): boolean {
    const random = this.#random, key = random.below(this.#sizes.length);
    const worker = this.#workers[random.below(this.#workers.length)];
    // Use the key's full size, or sometimes a smaller one.
    const bytes = random.below(4) === 0 ? random.below(this.#sizes[key]) : this.#sizes[key];
    if (!worker.admit(bytes + 1000, 0, bytes > INLINE_VALUE_BYTES_MAX ? bytes : 0)) {
      this.refusedInARow++;
      return false;
    }
    const name = `key:${key}`, range = this.#access.key(name);
    assert.ok(this.#access.put(name, new Uint8Array(bytes)), "no memory");
    worker.put(this.#access.shardOf(range).number, range);
    worker.publish();
    if (random.below(8) === 0) worker.settle();
    this.written += bytes;
    this.refusedInARow = 0;
    return true;
  }

  #others(): void {
    if (this.#random.below(this.#logLag) === 0) this.logTurn();
    this.write();
  }
}

/** Writes `laps` times the size of the data. Nothing may fail, and no writer may wait forever. */
function live(server: CrampedServer, dataBytes: number, laps: number, label: string): void {
  const { ring } = server;
  const isWell = () => {
    assert.deepEqual(server.lines.filter((line) => !line.startsWith("snapshot:")), [], label);
    assert.equal(ring.state, LOG_WORKING, label);
  };
  for (let steps = 0; steps < STEPS && server.written < dataBytes * laps; steps++) {
    server.round();
    isWell();
    for (let tries = 0; !server.write(); tries++) {
      assert.ok(tries < PATIENCE, `${label}: nobody is admitted`);
      server.logTurn();
      server.look();
    }
  }
  isWell();
  assert.ok(server.written >= dataBytes * laps, `${label}: ${server.written} bytes were written`);
  assert.ok(ring.number("snapshots") > 1, label);
}

Deno.test("a disk of three times the data takes any number of writes, however late snapshots start", () => {
  console.log(`seed ${SEED}`);
  for (let run = 0; run < RUNS; run++) {
    const random = randomFrom(SEED + run), label = `MAYFLY_TEST_SEED=${SEED + run}`;
    const longest = [2000, 15_000, 100_000, 700_000][random.below(4)];
    const dataBytes = (2 + random.below(5)) * MIB, sizes: number[] = [];
    for (let bytes = 0; bytes < dataBytes; bytes += sizes.at(-1)!) {
      sizes.push(1 + random.below(random.below(3) === 0 ? 200 : longest));
    }
    live(new CrampedServer(random, sizes, dataBytes * 3 + 8 * MIB), dataBytes, LAPS, label);
  }
});

Deno.test("the space reserved for a snapshot is not also given to the WAL", () => {
  const random = randomFrom(SEED), label = `MAYFLY_TEST_SEED=${SEED}`, dataBytes = 80 * MIB;
  // The data is so large that the WAL's own reserve cannot hide space that is counted twice. All
  // writes come after the snapshot.
  const sizes = Array.from({ length: dataBytes / 100_000 }, () => 100_000);
  live(new CrampedServer(random, sizes, dataBytes * 2.56, 300, 1), dataBytes, 4, label);
});
