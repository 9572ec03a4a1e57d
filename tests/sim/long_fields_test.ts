// suite: long
// Hash field values of any length: replies, memory, and what the WAL and snapshots restore.
import assert from "node:assert/strict";
import { EntryLoader } from "../../src/persistence/entry_loader.ts";
import { writeSnapshot } from "../../src/persistence/snapshot_writer.ts";
import { createStoreMemory } from "../../src/store/store.ts";
import { recover } from "../../src/wal/recovery/recovery.ts";
import { ByteDisk } from "../support/faults/byte_disk.ts";
import { LoggedPath } from "../support/engine/logged_path.ts";
import { SERVER_ID } from "../support/engine/log_maker.ts";
import { type Random, randomFrom, StoreAccess } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { stateOf } from "../support/store/store_state.ts";
import { SEED } from "../support/seed.ts";
import { latin1Bytes } from "../support/data/latin1_bytes.ts";

const RING_BYTES = 2 ** 20;
const COMMANDS = 500;
/** The lengths at which a value's form changes: in its segment, in one part, in two, in a block. */
const EDGES = [0, 127, 1024, 8168, 16_336, 458_752];
/** A Unix time in ms that no test reaches. */
const LATE_MS = 2 ** 42;

type Word = string | number;

/** An engine with a WAL. */
class LongFields extends LoggedPath {
  constructor(flags: readonly string[] = []) {
    super(["--maxmemory", "64mb", "--max-value-bytes", "1mb", ...flags], RING_BYTES);
  }

  /** Runs a command. Its arguments and reply are Latin-1. */
  run(...words: readonly Word[]): string {
    return this.runAll([words]);
  }

  runAll(commands: readonly (readonly Word[])[]): string {
    const replies = this.path.longReplies(requestOf(commands));
    this.write();
    return replies;
  }

  check(): void {
    checkInvariants(this.path.engine.store);
  }

  /** The state after replaying the WAL. */
  get replayed(): string {
    this.sync();
    return loaded(this.disk);
  }

  /** The state after loading a snapshot. */
  get restored(): string {
    const disk = new ByteDisk(), table = Uint8Array.from({ length: 16 }, (_, i) => i);
    const { store } = this.path.engine, pause = () => {};
    const options = { disk, store, serverId: SERVER_ID, sequence: 1, table, pause };
    const { temporaryName, name } = writeSnapshot(options);
    disk.rename(temporaryName, name);
    this.check();
    return loaded(disk);
  }
}

function loaded(disk: ByteDisk): string {
  const options = { maxmemoryBytes: 2 ** 26, maxValueBytes: 2 ** 20, shardCount: 2 };
  const access = new StoreAccess(createStoreMemory(options));
  const result = recover(disk, new EntryLoader(access.store, 32_768));
  assert.ok("ok" in result, JSON.stringify(result));
  for (const shard of access.store.shards) access.store.sweepAll(shard, 1);
  checkInvariants(access.store);
  return stateOf(access, null);
}

function requestOf(commands: readonly (readonly Word[])[]): Uint8Array {
  const text = commands.map((words) =>
    `*${words.length}\r\n${words.map((word) => bulk(String(word))).join("")}`
  ).join("");
  return latin1Bytes(text);
}

function bulk(text: string | undefined): string {
  return text === undefined ? "$-1\r\n" : `$${text.length}\r\n${text}\r\n`;
}

/** Returns a value whose bytes depend on their offset, so that a misplaced piece is detected. */
function valueOf(length: number, number: number): string {
  const line = `${number}:${length};`, step = line.repeat(100);
  let text = "v".slice(0, length);
  for (let at = 0; text.length < length; at++) text += `${at}\xff` + step;
  return text.slice(0, length);
}

Deno.test("hash commands handle values at each length where the stored form changes", () => {
  const logged = new LongFields(), { path } = logged;
  const lengths = EDGES.flatMap((edge) => [Math.max(0, edge - 1), edge, edge + 1]);
  for (const [number, length] of [...new Set(lengths)].entries()) {
    const value = valueOf(length, number), key = `h${length}`;
    assert.equal(logged.run("HSET", key, "f", value), ":1\r\n", `${length} bytes`);
    assert.equal(logged.run("HSET", key, "f", value), ":0\r\n");
    assert.equal(logged.run("HSETNX", key, "f", "other"), ":0\r\n");
    assert.equal(logged.run("HMSET", key, "g", value, "h", value), "+OK\r\n");
    assert.equal(logged.run("HGET", key, "f"), bulk(value));
    assert.equal(logged.run("HSTRLEN", key, "g"), `:${length}\r\n`);
    assert.equal(
      logged.run("HMGET", key, "h", "no", "f"),
      `*3\r\n${bulk(value)}$-1\r\n${bulk(value)}`,
    );
    assert.equal(logged.run("HVALS", key), `*3\r\n${bulk(value).repeat(3)}`);
    const all = ["f", "g", "h"].map((name) => bulk(name) + bulk(value)).join("");
    assert.equal(logged.run("HGETALL", key), `*6\r\n${all}`);
    assert.equal(logged.run("HSCAN", key, 0), `*2\r\n$1\r\n0\r\n*6\r\n${all}`);
    assert.equal(logged.run("HRANDFIELD", key, 9, "WITHVALUES"), `*6\r\n${all}`);
    assert.match(logged.run("HINCRBY", key, "f", 1), /value is not an integer/);
    assert.match(logged.run("HINCRBYFLOAT", key, "f", 1), /value is not a float/);
    assert.equal(logged.run("HPEXPIREAT", key, LATE_MS, "FIELDS", 1, "f"), "*1\r\n:1\r\n");
    assert.equal(logged.run("HPEXPIRETIME", key, "FIELDS", 1, "f"), `*1\r\n:${LATE_MS}\r\n`);
    assert.equal(logged.run("HGETEX", key, "PERSIST", "FIELDS", 1, "g"), `*1\r\n${bulk(value)}`);
    assert.equal(logged.run("COPY", key, `copy of ${key}`), ":1\r\n");
    assert.equal(logged.run("RENAME", `copy of ${key}`, `other ${key}`), "+OK\r\n");
    assert.equal(logged.run("HGETDEL", key, "FIELDS", 1, "g"), `*1\r\n${bulk(value)}`);
    assert.equal(logged.run("HGET", `other ${key}`, "g"), bulk(value));
    const dumped = logged.run("DUMP", key), payload = dumped.slice(dumped.indexOf("\n") + 1, -2);
    assert.equal(logged.run("RESTORE", `dump of ${key}`, 0, payload), "+OK\r\n");
    assert.equal(logged.run("HMGET", `dump of ${key}`, "f", "h"), `*2\r\n${bulk(value).repeat(2)}`);
    assert.equal(logged.run("HDEL", key, "f", "h"), ":2\r\n");
  }
  logged.check();
  assert.equal(logged.replayed, logged.state);
  assert.equal(logged.restored, logged.state);
  path.end();
  logged.run("FLUSHALL");
  logged.check();
});

/** Returns a value that is usually short, and sometimes of each longer form. */
function randomValue(random: Random, number: number): string {
  const kind = random.below(40);
  const lengthMax = kind === 0 ? 500_000 : kind < 8 ? 20_000 : kind < 20 ? 3_000 : 40;
  return valueOf(random.below(lengthMax), number);
}

Deno.test("fields of any length match a Map and survive replay, under random commands", () => {
  const random = randomFrom(SEED), label = `MAYFLY_TEST_SEED=${SEED}`, logged = new LongFields();
  const keys = ["a", "b", "c"],
    model = new Map(keys.map((key) => [key, new Map<string, string>()]));
  // With the longest name, even a short value may not fit in the segment.
  const names = Array.from({ length: 12 }, (_, i) => `f${i}`).concat("n".repeat(15_300));
  for (let number = 0; number < COMMANDS; number++) {
    const key = keys[random.below(keys.length)], other = keys[random.below(keys.length)];
    const fields = model.get(key)!, name = names[random.below(names.length)];
    const kind = random.below(12), value = randomValue(random, number);
    const pairs = Array.from({ length: 1 + random.below(3) }, () => names[random.below(12)])
      .map((each) => [each, randomValue(random, number)]);
    const commands: Word[][] = [];
    if (kind < 4) {
      commands.push(["HSET", key, name, value]);
      fields.set(name, value);
    } else if (kind < 7) {
      commands.push(["HMSET", key, ...pairs.flat()]);
      for (const [each, value] of pairs) fields.set(each, value);
    } else if (kind === 7) {
      commands.push(["HDEL", key, name]);
      fields.delete(name);
    } else if (kind === 8 && fields.has(name)) {
      commands.push(["HPEXPIREAT", key, LATE_MS, "FIELDS", 1, name]);
      commands.push(["HPERSIST", key, "FIELDS", 1, name]);
    } else if (kind === 9 && fields.size > 0 && key !== other) {
      commands.push(["COPY", key, other, "REPLACE"]);
      model.set(other, new Map(fields));
    } else if (kind === 10) {
      commands.push(["MULTI"], ["HSET", key, name, value], ["HDEL", key, "f1"], ["EXEC"]);
      fields.set(name, value);
      fields.delete("f1");
    } else if (kind === 11 && random.below(8) === 0) {
      // Many short fields make the hash large, until DEL resets it.
      const many = Array.from({ length: 200 }, (_, i) => [`m${i}`, String(i)]);
      commands.push(["HSET", key, ...many.flat()]);
      for (const [each, value] of many) fields.set(each, value);
    }
    if (commands.length > 0) assert.doesNotMatch(logged.runAll(commands), /^-/, label);
    const read = model.get(key)!;
    assert.equal(logged.run("HGET", key, name), bulk(read.get(name)), `${label} ${number}`);
    assert.equal(logged.run("HLEN", key), `:${read.size}\r\n`, label);
    if (number % 200 === 199) {
      logged.check();
      for (const [each, fields] of model) {
        const wanted = [...fields.keys()], values = wanted.map((name) => bulk(fields.get(name)));
        const head = `*${wanted.length}\r\n`;
        if (wanted.length > 0) {
          assert.equal(logged.run("HMGET", each, ...wanted), head + values.join(""), label);
        }
        logged.run("DEL", each);
        fields.clear();
      }
      logged.check();
    }
  }
  assert.equal(logged.replayed, logged.state, label);
  assert.equal(logged.restored, logged.state, label);
});
