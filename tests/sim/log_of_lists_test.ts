// suite: long
// Random list commands through the engine, the recorder and the WAL writer. Replaying the WAL must
// restore the same lists, also twice, and onto snapshots taken while the lists changed.
import assert from "node:assert/strict";
import { joinPieces } from "../../src/bytes/piecewise_bytes.ts";
import { EntryLoader } from "../../src/persistence/entry_loader.ts";
import { writeSnapshot } from "../../src/persistence/snapshot_writer.ts";
import { createStoreMemory, record, type Store, TYPE_LIST } from "../../src/store/store.ts";
import { recover } from "../../src/wal/recovery/recovery.ts";
import { SERVER_ID } from "../support/engine/log_maker.ts";
import { LoggedPath } from "../support/engine/logged_path.ts";
import { type Random, randomFrom, StoreAccess } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { SEED } from "../support/seed.ts";

const LABEL = `MAYFLY_TEST_SEED=${SEED}`;
const RING_BYTES = 2 ** 20;
const COMMANDS = 700;
const LATE_MS = 2 ** 42;

class Lists extends LoggedPath {
  constructor() {
    super(["--maxmemory", "64mb"], RING_BYTES);
  }

  run(request: string): void {
    const replies = this.path.replies(request);
    assert.doesNotMatch(replies, /^-(?:OOM|MISCONF|ERR unknown)/m, LABEL);
    this.write();
  }

  /** All lists as text, with their elements and expiry times. */
  get lists(): string {
    return listsOf(this.path.engine.store);
  }

  /** Returns the lists after loading the snapshot and WAL `times` times. */
  replayed(times: number): string {
    this.sync();
    const options = { maxmemoryBytes: 2 ** 26, maxValueBytes: 2 ** 20, shardCount: 2 };
    const { store } = new StoreAccess(createStoreMemory(options));
    const loader = new EntryLoader(store, 32_768);
    for (let i = 0; i < times; i++) {
      const result = recover(this.disk, loader);
      assert.ok("ok" in result, `${LABEL}: ${JSON.stringify(result)}`);
    }
    for (const shard of store.shards) store.sweepAll(shard, 1);
    checkInvariants(store);
    return listsOf(store);
  }

  /**
   * Takes a snapshot, calling `between` whenever no lock is held. Replay then starts at the
   * beginning of the WAL.
   */
  snapshot(between: () => void): void {
    const table = Uint8Array.from({ length: 16 }, (_, i) => i), { store } = this.path.engine;
    const options = { disk: this.disk, store, serverId: SERVER_ID, sequence: 1, table };
    const { temporaryName, name } = writeSnapshot({ ...options, pause: between });
    this.disk.rename(temporaryName, name);
  }
}

function listsOf(store: Store): string {
  const lines: string[] = [], list = store.createList(), decoder = new TextDecoder("latin1");
  for (const shard of store.shards) {
    let cursor = 0;
    do {
      cursor = store.scanShard(shard, cursor, 32, (_, ref) => {
        if (record.typeOf(shard, ref) !== TYPE_LIST) return;
        const start = record.keyStartOf(shard, ref), elements: string[] = [];
        const key = decoder.decode(shard.u8.slice(start, start + record.keyBytesOf(shard, ref)));
        list.open(shard, ref);
        list.seek(0);
        do {
          const bytes = list.isOutside
            ? joinPieces(list.outsideValue, 0, list.lengthBytes)
            : list.memory.u8.slice(list.start, list.start + list.bytes);
          elements.push(decoder.decode(bytes));
        } while (list.next());
        const moment = record.expiresAtMsOf(shard, ref), database = record.databaseOf(shard, ref);
        lines.push(`${database} ${key} ${moment}: ${elements.join()}`);
      });
    } while (cursor !== 0);
  }
  return lines.sort().join("\n");
}

function command(...words: readonly (string | number)[]): string {
  const parts = words.map((word) => `$${String(word).length}\r\n${word}\r\n`);
  return `*${words.length}\r\n${parts.join("")}`;
}

function randomCommand(random: Random): string {
  const key = () => `l${random.below(5)}`, place = () => random.below(60) - 20;
  const element = () => {
    const most = [5, 30, 1_500, 20_000, 500_000][random.below(random.below(80) === 0 ? 5 : 2)];
    return `${random.below(9)}${"x".repeat(random.below(most))}`;
  };
  const many = () => Array.from({ length: 1 + random.below(random.below(9) ? 4 : 400) }, element);
  const end = () => random.below(2) === 0 ? "LEFT" : "RIGHT";
  const choices: (() => string)[] = [
    () => command("RPUSH", key(), ...many()),
    () => command("LPUSH", key(), ...many()),
    () => command("LPUSHX", key(), element()),
    () => command("LPOP", key()),
    () => command("RPOP", key(), 1 + random.below(5)),
    () => command("LSET", key(), place(), element()),
    () => command("LINSERT", key(), random.below(2) ? "BEFORE" : "AFTER", element(), element()),
    () => command("LREM", key(), random.below(7) - 3, element()),
    () => command("LTRIM", key(), random.below(8), -1 - random.below(8)),
    () => command("LMOVE", key(), key(), end(), end()),
    () => command("LMPOP", 2, key(), key(), end(), "COUNT", 1 + random.below(3)),
    () => command("PEXPIREAT", key(), LATE_MS + random.below(1_000)),
    () => command("PERSIST", key()),
  ];
  const rare = [
    () => command("DEL", key()),
    () => command("SET", key(), "v"),
    () => command("RENAME", key(), key()),
    () => command("COPY", key(), key(), "REPLACE"),
    () => command("MOVE", key(), 2),
  ];
  const from = random.below(15) === 0 ? rare : choices;
  return from[random.below(from.length)]();
}

function randomRequest(random: Random): string {
  if (random.below(10) > 0) return randomCommand(random);
  const commands = Array.from({ length: 1 + random.below(5) }, () => randomCommand(random));
  return command("MULTI") + commands.join("") + command("EXEC");
}

Deno.test("replaying the WAL once or twice restores the state of random list commands", () => {
  const random = randomFrom(SEED), lists = new Lists();
  for (let i = 0; i < COMMANDS; i++) lists.run(randomRequest(random));
  assert.equal(lists.replayed(1), lists.lists, LABEL);
  assert.equal(lists.replayed(2), lists.lists, LABEL);
});

Deno.test("a snapshot of changing lists and the whole WAL restore their state", () => {
  const random = randomFrom(SEED + 1), lists = new Lists();
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 200; i++) lists.run(randomRequest(random));
    const elements = Array.from({ length: 3_000 }, (_, i) => `element ${i}`);
    lists.run(command("RPUSH", `large${round % 2}`, ...elements));
    lists.snapshot(() => {
      for (let i = random.below(4); i > 0; i--) {
        const at = random.below(2_000), large = `large${random.below(2)}`;
        lists.run(randomRequest(random));
        lists.run(command("LINSERT", large, "BEFORE", `element ${at}`, "new"));
        lists.run(command("LREM", large, 1, `element ${at}`) + command("LPOP", large, 3));
      }
    });
    assert.equal(lists.replayed(1), lists.lists, LABEL);
  }
});
