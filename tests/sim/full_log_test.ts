// A disk that holds the data a few times, workers that write as fast as they can, and threads that come late by any
// amount: the log never takes the space that its next snapshot needs, and nobody waits for ever.
import assert from "node:assert/strict";
import { Clock } from "../../src/clock.ts";
import { EffectRecorder } from "../../src/persistence/effect_recorder.ts";
import { LogKeeper } from "../../src/persistence/log_keeper.ts";
import { StoreParts } from "../../src/persistence/ring_parts.ts";
import { INLINE_VALUE_BYTES_MAX } from "../../src/store/store.ts";
import { FSYNC_NEVER, ROLE_OF_LOG } from "../../src/wal/log_board.ts";
import { LogWriter } from "../../src/wal/writer/log_writer.ts";
import { createRingMemory, LOG_WORKING, Ring } from "../../src/wal/ring.ts";
import { ReservingDisk } from "../../src/wal/disk/reserving_disk.ts";
import { WriterLoop } from "../../src/wal/writer/writer_loop.ts";
import { FullDisk } from "../support/full_disk.ts";
import { SERVER_ID } from "../support/log_maker.ts";
import { openStore, type Random, randomFrom } from "../support/store_access.ts";
import { SEED } from "../support/seed.ts";

const MIB = 2 ** 20;
const RUNS = 8, STEPS = 100_000;
/** How often each run writes as much as it keeps. */
const LAPS = 12;
/** Looks of the keeper, each with the log's thread behind it, in which somebody has to be admitted. */
const PATIENCE = 40;

/** One server whose threads take turns as the random numbers say. */
class CrampedServer {
  readonly ring = new Ring(createRingMemory(2 ** 20));
  readonly lines: string[] = [];
  readonly #disk: FullDisk;
  readonly #access;
  readonly #workers: readonly EffectRecorder[];
  readonly #loop: WriterLoop;
  readonly #keeper: LogKeeper;
  readonly #sizes: readonly number[];
  readonly #random: Random;
  /** How many steps others make for one of the log's thread, on average. */
  readonly #logLag: number;
  /** Steps that others make in each rest of a snapshot, below this: 1 has them all come once it is written. */
  readonly #restSteps: number;
  /** How many steps others make between two looks of the keeper, at most. */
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
    ring.waitForRole(ROLE_OF_LOG);
    writer.open();
    ring.giveRole();
    const nowMs = () => this.#nowMs, clock = new Clock(memory.clock, nowMs);
    const log = (_level: string, text: string) => void this.lines.push(text);
    const waiting = { gather: () => {}, rest: () => {}, sleep: () => {} };
    this.#loop = new WriterLoop({ ring, writer, waiting, clock, nowMs, log });
    // Once the snapshot has its name, and before what it covers is removed, others may write all that they are allowed.
    const syncDirectory = () => {
      for (let i = random.below(this.#keeperLag); i > 0; i--) this.#others();
    };
    this.#keeper = new LogKeeper({
      disk: Object.assign(Object.create(this.#disk) as FullDisk, { syncDirectory }),
      room: () => ({ freeBytes: this.#disk.freeBytes, totalBytes: diskBytes }),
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
      pause: () => {
        for (let i = random.below(this.#restSteps); i > 0; i--) this.#others();
      },
      log,
    });
  }

  /** The keeper looks, after others had their turns for any time. */
  round(): void {
    for (let i = this.#random.below(this.#keeperLag); i > 0; i--) this.#others();
    this.look();
  }

  look(): void {
    this.#nowMs += 100;
    this.#keeper.look();
  }

  logTurn(): void {
    this.#loop.turn();
  }

  /** A SET, if there is space for it. */
  write(): boolean {
    const random = this.#random, key = random.below(this.#sizes.length);
    const worker = this.#workers[random.below(this.#workers.length)];
    // Of its own length, or of any below.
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

/** Writes `laps` times as much as the values take; nothing may fail, and nobody wait for ever. */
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

Deno.test("a disk of three times the data takes any number of writes, however late its keeper looks", () => {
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

Deno.test("a snapshot's reserve is no space beside that snapshot, whenever the log uses what it may", () => {
  const random = randomFrom(SEED), label = `MAYFLY_TEST_SEED=${SEED}`, dataBytes = 80 * MIB;
  // So much that the log's own reserve does not make up for space that is reckoned twice; and all writes come late.
  const sizes = Array.from({ length: dataBytes / 100_000 }, () => 100_000);
  live(new CrampedServer(random, sizes, dataBytes * 2.56, 300, 1), dataBytes, 4, label);
});
