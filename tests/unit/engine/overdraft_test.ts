// suite: long
// Memory and WAL space are checked before the first write. Admitted work then runs to its end.
import assert from "node:assert/strict";
import { EngineClient, errorOf } from "../../support/engine/engine_client.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const MIB = 2 ** 20;
const KILOBYTE = "x".repeat(1000);
const OOM = /^-OOM /;
const SET_MANY = "for i = 1, ARGV[1] do redis.call('set', ARGV[2] .. i, ARGV[3]) end return 1";

function createServer(policy: string, maxmemory = "8mb", ringBytes = 2 ** 22) {
  const flags = ["--maxmemory", maxmemory, "--maxmemory-policy", policy];
  const replayed = new ReplayedPath(flags, ringBytes), { engine } = replayed.path;
  const client = new EngineClient(engine, () => replayed.write()), { account } = engine.store;
  const run = async (...words: (string | number)[]) => {
    // The WAL has no thread here, so a worker that blocked for it would wait for ever.
    replayed.write();
    return plain(await client.command(...words.map(String)));
  };
  /** Repeats a command until it is rejected, or `countMax` times. */
  const repeat = async (create: (i: number) => string[], countMax = Infinity) => {
    for (let i = 0; i < countMax; i += 100) {
      replayed.write();
      const replies = await client.pipeline(Array.from({ length: 100 }, (_, j) => create(i + j)));
      if (errorOf(replies.at(-1)!) !== null) return;
    }
  };
  const overdraw = async () => {
    await repeat((i) => ["SET", `filler${i}`, KILOBYTE]);
    assert.equal(await run("EVAL", SET_MANY, 0, 500, "more", KILOBYTE), 1);
    assert.ok(account.isOverdrawn);
  };
  const info = async (name: string) =>
    Number(new RegExp(`^${name}:(\\d+)`, "m").exec(String(await run("INFO", "everything")))![1]);
  const assertIntact = () => {
    checkInvariants(engine.store);
    assert.ok(replayed.replayed(1) === replayed.state, "the WAL leads to other data");
  };
  return { replayed, client, account, run, repeat, overdraw, info, assertIntact };
}

Deno.test("at full memory a script is rejected at its first write, or runs to its end", async () => {
  const { run, repeat, overdraw, info, assertIntact } = createServer("noeviction");
  await repeat((i) => ["RPUSH", "waiting", String(i)], 1000);
  await overdraw();
  assert.ok(await info("maxmemory_overdraft") > 400_000);
  const add = "redis.call('get', 'a') redis.call('set', 'a', 1) redis.call('lpop', 'waiting')";
  assert.match(String(await run("EVAL", add, 0)), OOM);
  const move = "return redis.call('hset', 'active', redis.call('lpop', 'waiting'), ARGV[1])";
  for (let job = 0; job < 1000; job++) assert.equal(await run("EVAL", move, 0, KILOBYTE), 1);
  assert.equal(await run("HLEN", "active"), 1000);
  assertIntact();
});

Deno.test("at full memory the flags of a script or function decide whether it starts", async () => {
  const { run, overdraw } = createServer("noeviction");
  const body = "redis.call('del', 'a') return redis.call('set', 'a', string.rep('v', 500000))";
  const register = (name: string, flags: string, code: string) =>
    `redis.register_function{function_name='${name}', flags={${flags}}, callback=function() ${code} end}\n`;
  const library = register("strict", "", body) + register("lenient", "'allow-oom'", body) +
    register("reader", "'no-writes'", "return 1");
  await run("FUNCTION", "LOAD", `#!lua name=library\n${library}`);
  await overdraw();
  assert.match(String(await run("EVAL", `#!lua\n${body}`, 0)), OOM);
  assert.match(String(await run("FCALL", "strict", 0)), OOM);
  assert.equal(await run("EVAL", "#!lua flags=no-writes\nreturn 1", 0), 1);
  assert.equal(await run("FCALL", "reader", 0), 1);
  assert.equal(await run("EVAL", `#!lua flags=allow-oom\n${body}`, 0), "+OK");
  assert.equal(await run("FCALL", "lenient", 0), "+OK");
});

Deno.test("at full memory a transaction runs completely or not at all", async () => {
  const { run, repeat, assertIntact } = createServer("noeviction");
  await repeat((i) => ["RPUSH", "waiting", String(i)], 1000);
  await repeat((i) => ["SET", `filler${i}`, KILOBYTE]);
  const results = new Set<string>();
  for (let job = 0; job < 1000; job++) {
    await run("MULTI");
    await run("LPOP", "waiting");
    await run("HSET", "active", job, KILOBYTE);
    const result = await run("EXEC");
    results.add(Array.isArray(result) ? `ran ${result[1]}` : String(result).split(" ")[0]);
  }
  assert.deepEqual([...results], ["ran 1", "-EXECABORT"]);
  assert.equal(Number(await run("LLEN", "waiting")) + Number(await run("HLEN", "active")), 1000);
  // A script that follows a write of its transaction is no longer rejected.
  await run("MULTI");
  await run("DEL", "filler1");
  await run("EVAL", "return redis.call('set', 'a', 1)", 0);
  assert.deepEqual(await run("EXEC"), [1, "+OK"]);
  assertIntact();
});

Deno.test("a transaction that exceeds the overdraft is rejected before it runs", async () => {
  const { run, repeat, account } = createServer("noeviction");
  account.setCapacity(8 * MIB, 12 * MIB);
  await run("MULTI");
  await repeat((i) => ["SET", `key${i}`, KILOBYTE.repeat(100)], 200);
  assert.match(String(await run("EXEC")), /^-EXECABORT .* OOM /);
  assert.equal(await run("DBSIZE"), 0);
});

Deno.test("scripts that keep overdrawing are rejected whole, and the cache can still be drained", async () => {
  const { run, repeat, info } = createServer("noeviction");
  await run("XGROUP", "CREATE", "jobs", "workers", 0, "MKSTREAM");
  await repeat(() => ["XADD", "jobs", "*", "f", "x".repeat(100)]);
  const script = `redis.call('del', 'none') ${SET_MANY}`;
  let scripts = 0;
  while (await run("EVAL", script, 0, 1000, `${scripts}:`, KILOBYTE) === 1) scripts++;
  assert.equal(await run("DBSIZE"), 1 + scripts * 1000);
  assert.ok(await info("used_memory") < await info("maxmemory_hard_limit"));
  const length = await run("XLEN", "jobs");
  const reply = await run("XREADGROUP", "GROUP", "workers", "a", "STREAMS", "jobs", ">");
  assert.equal((reply as unknown[][][])[0][1].length, length);
  assert.equal(await run("EXPIRE", "0:1", 100), 1);
  await run("FLUSHALL");
  assert.equal(await run("EVAL", SET_MANY, 0, 1, "key", "value"), 1);
});

Deno.test("under LRU a script evicts nothing while it runs, and eviction catches up before the next", async () => {
  const { run, repeat, account, info, assertIntact } = createServer("allkeys-lru");
  await repeat((i) => ["SET", `filler${i}`, KILOBYTE], 9000);
  const evicted = await info("evicted_keys");
  assert.equal(await run("EVAL", SET_MANY, 0, 2000, "first", KILOBYTE), 1);
  assert.equal(await info("evicted_keys"), evicted);
  for (let i = 0; i < 30; i++) {
    assert.equal(await run("EVAL", SET_MANY, 0, 2000, `${i}:`, KILOBYTE), 1);
    assert.ok(account.overdraftBytes < 3 * MIB);
  }
  assertIntact();
});

Deno.test("a script or transaction whose record outgrows the free ring is logged in full", async () => {
  const { run, replayed, client, assertIntact } = createServer("noeviction", "64mb");
  for (const count of [100, 200, 3000]) {
    // Just enough to admit the script.
    const release = replayed.fillRing(300_000);
    assert.equal(await run("EVAL", SET_MANY, 0, count, `${count}:`, KILOBYTE.repeat(2)), 1);
    release();
  }
  await run("RPUSH", "list", ...new Array(3000).fill(KILOBYTE));
  const replies = await client.pipeline([["MULTI"], ["COPY", "list", "copy"], ["EXEC"]]);
  assert.deepEqual(plain(replies[2]), [1]);
  assertIntact();
});

const LARGE_VALUES: Record<string, (i: number) => string[]> = {
  list: () => ["RPUSH", "large", KILOBYTE],
  hash: (i) => ["HSET", "large", String(i), KILOBYTE],
  string: () => ["APPEND", "large", KILOBYTE],
};

for (const [type, grow] of Object.entries(LARGE_VALUES)) {
  Deno.test(`RENAME, MOVE and a failing COPY of a ${type} of over half of memory evict nothing`, async () => {
    const { run, repeat, account, info } = createServer("allkeys-lru", "16mb");
    await repeat((i) => ["SET", `other${i}`, KILOBYTE], 2000);
    await repeat(grow, 8600);
    assert.equal(await info("evicted_keys"), 0);
    assert.match(String(await run("COPY", "large", "copy")), OOM);
    assert.equal(await info("evicted_keys"), 0);
    assert.equal(await run("RENAME", "large", "a"), "+OK");
    assert.equal(await run("EVAL", "return redis.call('rename', 'a', 'b')", 0), "+OK");
    assert.equal(await run("MOVE", "b", 1), 1);
    assert.equal(account.overdraftBytes, 0);
    assert.equal(await info("evicted_keys"), 0);
  });
}

Deno.test("busy-reply-threshold stops only a script that has not written", async () => {
  const { run, replayed } = createServer("noeviction");
  replayed.path.engine.services.settings.scriptMsMax = 10;
  const spin = "for i = 1, 200000 do redis.call('get', 'a') end return 1";
  assert.match(String(await run("EVAL", spin, 0)), /busy-reply-threshold/);
  assert.equal(await run("EVAL", `redis.call('set', 'a', 1) ${spin}`, 0), 1);
});
