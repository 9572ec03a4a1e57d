// suite: long
// WAL records of scripts and transactions that write far more than they leave behind.
import assert from "node:assert/strict";
import { WAL_RECORD_BYTES_MAX } from "../../../src/limits.ts";
import { EffectRecorder } from "../../../src/persistence/effect_recorder.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { command, ReplayedPath } from "../../support/engine/replayed_path.ts";
import { SkippingClock } from "../../support/faults/skipping_clock.ts";
import { SEED } from "../../support/seed.ts";

const MIB = 2 ** 20;

async function open(...flags: string[]): Promise<ReplayedPath> {
  const log = new ReplayedPath(["--maxmemory", "32mb", ...flags]);
  await log.path.lateReplies(command("EVAL", "return 1", 0));
  return log;
}

/** Runs the request, checks that the WAL replays to the same keys, and returns how much was logged. */
async function run(log: ReplayedPath, request: string, reply: RegExp): Promise<number> {
  const size = () => log.disk.list().reduce((sum, name) => sum + log.disk.bytesOf(name).length, 0);
  const before = size();
  // A busy machine must not make a script reach its time limit.
  using _clock = new SkippingClock();
  assert.match(await log.path.allReplies(new TextEncoder().encode(request)), reply);
  assert.equal(log.replayed(1), log.state);
  assert.equal(log.path.engine.store.account.logBytes, 0);
  return size() - before;
}

const script = (body: string, rounds: number, valueBytes: number) =>
  command(
    "EVAL",
    `local v = string.rep('x', ${valueBytes}) for i = 1, ${rounds} do ${body} end return 1`,
    0,
  );

const REWRITES: Readonly<Record<string, string>> = {
  "a string": script("redis.call('set', 'k', v .. i, 'EX', 1000 + i)", 1000, 100_000),
  "a block": script("redis.call('set', 'k', v .. i)", 200, 600_000),
  "a range of a block": script("redis.call('setrange', 'k', 500000 + i, v)", 1000, 100_000),
  "a field": script("redis.call('hset', 'k', i % 3, v .. i)", 1000, 100_000),
  "a field in a block": script("redis.call('hset', 'k', i % 2, v .. i)", 200, 500_000),
  "a queue": script(
    "redis.call('rpush', 'k', v .. i) if i > 3 then redis.call('lpop', 'k') end",
    1000,
    100_000,
  ),
  "a capped stream": script("redis.call('xadd', 'k', 'MAXLEN', 2, i, 'f', v)", 1000, 100_000),
  "keys that are deleted again": script(
    "redis.call('set', i, v) if i > 1 then redis.call('del', i - 1) end",
    1000,
    100_000,
  ),
};

for (const [name, request] of Object.entries(REWRITES)) {
  Deno.test(`a script that writes 100 MB to ${name} logs a few MB`, async () => {
    assert.ok(await run(await open(), request, /^:1/) < 8 * MIB);
  });
}

Deno.test("a transaction of 600 copies logs a few MB", async () => {
  const log = await open();
  for (const bytes of [400_000, 600_000]) {
    log.run(command("SET", "from", "x".repeat(bytes)));
    const copies = command("COPY", "from", "to", "REPLACE").repeat(600);
    const request = command("MULTI") + copies + command("EXEC");
    assert.ok(await run(log, request, /\*600\r\n(:1\r\n){600}$/) < 8 * MIB);
  }
});

Deno.test("a compacted record replays to the same keys, whatever else the script does", async () => {
  const rules = "aged:* max-age=1h soft-ttl=10m scratch:* persist=no";
  const log = await open("--cache-rule", rules);
  const body = `
    math.randomseed(tonumber(ARGV[1]))
    local sizes = { 1, 300, 9000, 70000, 70000, 460000 }
    for i = 1, 1000 do
      local n, v = math.random(3), string.rep(string.char(65 + i % 26), sizes[math.random(#sizes)])
      local long = string.rep('k', 300)
      local calls = {
        { 'set', 's' .. n, v }, { 'set', long .. n, v }, { 'append', 's' .. n, 'a' },
        { 'set', 'aged:' .. n, v }, { 'pexpire', 's' .. n, 1e7 + i }, { 'del', 'l' .. n },
        { 'hset', 'h' .. n, i % 2, v }, { 'hpexpire', 'h' .. n, 1e7 + i, 'FIELDS', 1, 0 },
        { 'rpush', 'l' .. n, v }, { 'lpop', 'l' .. n, 2 }, { 'sadd', 'm' .. n, i },
        { 'zadd', 'z' .. n, i, v }, { 'zpopmin', 'z' .. n, 2 },
        { 'xadd', 'x' .. n, 'MAXLEN', 1, '*', 'f', v }, { 'rename', 'h' .. n, 'h' .. (n % 3 + 1) },
        { 'copy', 's' .. n, 'c', 'REPLACE' }, { 'set', 'once:' .. i, i },
      }
      redis.pcall(unpack(calls[math.random(#calls)]))
      if i % 100 == 0 then redis.call('select', math.random(0, 1)) end
      if i == 700 then redis.call('flushdb') end
    end
    return 1`;
  for (let round = 0; round < 2; round++) {
    await run(log, command("EVAL", body, 0, (SEED + round) % 2 ** 31), /^:1/);
  }
});

Deno.test("a record that cannot be compacted ends its script with OOM, and keeps its writes", async () => {
  const log = await open();
  // Each deletion logs its key, and no key is used twice.
  const body = "redis.call('set', v .. i, 1) redis.call('del', v .. i)";
  const loggedBytes = await run(
    log,
    script(`redis.call('set', 'n', i) ${body}`, 1e5, 30_000),
    /OOM/,
  );
  assert.ok(loggedBytes < log.path.engine.store.account.atomicLimitBytes + MIB);
  assert.match(log.run(command("INCR", "n")), /^:\d{4}\r/);
});

Deno.test("a script's call is rejected if its repeated arguments exceed a WAL record", async () => {
  const body = "local t = {} for j = 1, 4100 do t[j] = v end redis.call('rpush', 'k', unpack(t))";
  const log = await open();
  await run(log, script(`redis.call('set', 'kept', 1) ${body}`, 1, MIB), /OOM.*one WAL record/);
  assert.equal(log.run(command("EXISTS", "kept") + command("EXISTS", "k")), ":1\r\n:0\r\n");
});

/** A recorder whose records have space for only 1.5 MiB of blocks. */
class NearlyFullRecorder extends EffectRecorder {
  override fitsRecord(bytes: number): boolean {
    return super.fitsRecord(bytes + WAL_RECORD_BYTES_MAX - 1.5 * MIB);
  }
}

Deno.test("JSON.MSET changes nothing if its documents together exceed a WAL record", async () => {
  const ring = new Ring(createRingMemory(4 * MIB));
  const path = new EnginePath((store) => new NearlyFullRecorder(store, ring));
  const ask = (...words: string[]): Promise<string> =>
    path.allReplies(new TextEncoder().encode(command(...words)));
  const text = JSON.stringify({ n: 0, text: "x".repeat(MIB) });
  for (const key of ["a", "b"]) assert.equal(await ask("JSON.SET", key, "$", text), "+OK\r\n");
  assert.match(await ask("JSON.MSET", "a", "$.n", "1", "b", "$.n", "1"), /^-OOM.*one WAL record/);
  assert.equal(await ask("JSON.GET", "a", ".n"), "$1\r\n0\r\n");
});
