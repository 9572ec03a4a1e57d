// suite: long
// Writes that need eviction in a full cache, on one worker's engine.
import assert from "node:assert/strict";
import { EffectLines } from "../../support/engine/effect_lines.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { encodeCommand } from "../../support/clients/resp_client.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const KEYS = 60, BATCHES = 1_200, COMMANDS = 5;

Deno.test("GETSET and SET GET of large values rewind their replies when they have to evict", () => {
  const path = new EnginePath(null, [...EVICT_ANY_KEY, "--maxmemory", "16mb"]),
    random = randomFrom(7);
  const model = new Map<string, string>();
  let met = 0;
  for (let batch = 0; batch < BATCHES; batch++) {
    const expected: string[] = [], commands: string[] = [];
    for (let i = 0; i < COMMANDS; i++) {
      // Too large for a record, and not: then the old value is sent from where it lies, and the new one needs room.
      const length = i === 0 ? 17_000 + random.below(12_000) : 10 + random.below(8_000);
      const value = String.fromCharCode(97 + (batch + i) % 26).repeat(length);
      if (random.below(4) === 0) {
        commands.push(`SET small:${batch}:${i} ${value}`);
        expected.push("\\+OK");
        continue;
      }
      const key = `big:${random.below(KEYS)}`, old = model.get(key) ?? "";
      commands.push(i % 2 === 0 ? `GETSET ${key} ${value}` : `SET ${key} ${value} GET`);
      expected.push(`\\$(?:-1|${old.length}\r\n${old.slice(0, 1)}{${old.length}})`);
      model.set(key, value);
    }
    const replies = path.longReplies(new TextEncoder().encode(`${commands.join("\r\n")}\r\n`));
    assert.match(replies, new RegExp(`^${expected.join("\r\n")}\r\n$`), `batch ${batch}`);
    met += replies.split("\r\n").filter((line) => /^\$\d{5}/.test(line)).length;
  }
  assert.ok(met > BATCHES / 10, `${met} large values were replied`);
});

Deno.test("MSET finds memory for values of many sizes in a cache that is full of one size", () => {
  const path = new EnginePath(null, [...EVICT_ANY_KEY, "--maxmemory", "16mb"]);
  for (let round = 0; round < 4; round++) {
    const value = "v".repeat(6000);
    for (let i = 0; i < 3000; i++) path.run(encodeCommand(["SET", `${round}:${i}`, value]), 5);
    // No shard has a slot for any of them: many pages are needed at once.
    const pairs = Array.from({ length: 60 }, (_, i) => [`new:${round}:${i}`, "v".repeat(i * 60)]);
    const reply = path.longReplies(encodeCommand(["MSET", ...pairs.flat()]));
    assert.equal(reply, "+OK\r\n", `round ${round}`);
  }
  assert.equal(path.replies("EXISTS 0:0\r\n"), ":0\r\n", "the cache was not full");
});

Deno.test("EXEC over a full cache finds memory in all shards that it holds", () => {
  const path = new EnginePath(null, [...EVICT_ANY_KEY, "--maxmemory", "16mb"]),
    encoder = new TextEncoder();
  // Values of other sizes need whole pages, and some shards have none left.
  for (let round = 0; round < 160; round++) {
    const value = "v".repeat([100, 3000, 12_000, 40_000][Math.floor(round / 4) % 4]);
    const sets = Array.from({ length: 40 }, (_, i) => `SET ${round}:${i} ${value}`);
    const request = ["MULTI", ...sets, "EXEC", ""].join("\r\n");
    const expected = `+OK\r\n${"+QUEUED\r\n".repeat(40)}*40\r\n${"+OK\r\n".repeat(40)}`;
    assert.equal(path.longReplies(encoder.encode(request)), expected, `round ${round}`);
  }
  assert.equal(path.replies("EXISTS 0:0\r\n"), ":0\r\n", "the cache was not full");
});

Deno.test("EXEC finds memory when a few large values in other shards use all of it", () => {
  const path = new EnginePath(null, [...EVICT_ANY_KEY, "--maxmemory", "16mb"]),
    { account } = path.engine.store;
  const part = "v".repeat(60_000),
    run = (...words: string[]) => {
      return path.longReplies(encodeCommand(words));
    };
  for (let round = 0; round < 30; round++) {
    account.limitBytes = 16 * 2 ** 20;
    for (let i = 0; account.usedBytes < 12 * 2 ** 20; i++) {
      run("APPEND", `large:${round}:${Math.floor(i / 50)}`, part);
    }
    // Nothing is free, and the key's shard has nothing, or next to nothing.
    account.limitBytes = account.usedBytes;
    run("MULTI");
    run("SET", `small:${round}`, "v".repeat(round * 100));
    assert.equal(run("EXEC"), "*1\r\n+OK\r\n", `round ${round}`);
  }
});

Deno.test("fields and elements of megabytes stay in a cache that was full of short values", () => {
  for (const command of [["HSET", "f"], ["RPUSH"]]) {
    const path = new EnginePath(null, [...EVICT_ANY_KEY, "--maxmemory", "32mb"]),
      large = "v".repeat(4_000_000);
    for (let i = 0; i < 60_000; i++) {
      path.run(encodeCommand(["SET", `s:${i}`, "v".repeat(500)]), 5);
    }
    const [name, ...field] = command;
    for (let i = 0; i < 8; i++) {
      path.run(encodeCommand([name, `l:${i}`, ...field, large]), 4);
      path.run(encodeCommand(["SET", `t:${i}`, large]), 5);
    }
    const keys = Array.from({ length: 8 }, (_, i) => `l:${i}`).join(" ");
    const left = Number(path.replies(`EXISTS ${keys}\r\n`).slice(1));
    assert.ok(left >= 2, `${left} of 8 by ${name}`);
  }
});

/** Has space for all, but for no more removals in a transaction than that has asked for. */
class QuietLog extends EffectLines {
  override putString(): void {}

  override remove(): void {}
}

Deno.test("EXEC and scripts store fields and elements of megabytes in a cache that is full of short values", async () => {
  const path = new EnginePath(new QuietLog(), [...EVICT_ANY_KEY, "--maxmemory", "16mb"]);
  const large = "v".repeat(3_000_000), short = "v".repeat(500), long = "v".repeat(10_000);
  await path.lateReplies('EVAL "return 1" 0\r\n');
  const script = "return redis.call('hset', KEYS[1], 'f', ARGV[1])";
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 30_000; i++) path.run(encodeCommand(["SET", `${round}:${i}`, short]), 5);
    path.replies("MULTI\r\n");
    for (const words of [["HSET", `h${round}`, "f", large], ["RPUSH", `l${round}`, large]]) {
      assert.equal(path.longReplies(encodeCommand(words)), "+QUEUED\r\n");
    }
    assert.equal(path.replies("EXEC\r\n"), "*2\r\n:1\r\n:1\r\n", `round ${round}`);
    // The same in hundreds of values that are no blocks.
    path.replies("MULTI\r\n");
    for (let i = 0; i < 300; i++) path.run(encodeCommand(["SET", `m${round}:${i}`, long]), 9);
    assert.equal(path.replies("EXEC\r\n"), `*300\r\n${"+OK\r\n".repeat(300)}`, `round ${round}`);
    const call = ["EVAL", script, "1", `s${round}`, large];
    assert.equal(path.longReplies(encodeCommand(call)), ":1\r\n", `round ${round}`);
  }
});

/** A log with space for what a command says, but for no removals while it is full. */
class FullLog extends EffectLines {
  isFull = false;

  override admitAdditional(): boolean {
    return !this.isFull;
  }

  /** Evictions are groups of their own. */
  override remove(): void {}

  override admitBlocking(): void {
    assert.equal(this.isFull, false, "the worker was blocked");
  }
}

Deno.test("large values wait without blocking other clients while the WAL has no space for evictions", () => {
  const log = new FullLog(), path = new EnginePath(log, [...EVICT_ANY_KEY, "--maxmemory", "16mb"]);
  const value = "v".repeat(30_000),
    run = (line: string) => {
      return path.longReplies(new TextEncoder().encode(`${line}\r\n`));
    };
  for (let i = 0; i < 600; i++) run(`SET old:${i} ${value}`);
  const ways = [
    (i: number) => `SET large:${i} ${value}`,
    (i: number) => `APPEND added:${i} ${value}`,
    (i: number) => `SETRANGE part:${i} 10 ${value}`,
    (i: number) => `MSET one:${i} ${value} two:${i} ${value}`,
    (i: number) => `COPY large:0 copy:${i}`,
  ];
  for (const way of ways) {
    run(`SET large:0 ${value}`);
    log.isFull = true;
    let waits = 0;
    // What is free at first may be enough for some.
    for (let i = 0; i < 20; i++) {
      try {
        run(way(i));
      } catch (error) {
        assert.match((error as Error).message, /0 of 1 commands ran/, way(i).slice(0, 20));
        waits++;
      }
    }
    assert.ok(waits > 0, way(0).slice(0, 20));
    log.isFull = false;
    assert.match(run(way(20)), /^(?:\+OK|:\d+)\r\n$/, way(20).slice(0, 20));
  }
});
