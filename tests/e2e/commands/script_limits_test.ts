// suite: long
// Scripts under contention, and at the limits of their time, memory and cache.
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { SECOND_MS } from "../../../src/runtime/second_timer.ts";
import {
  connect,
  encodeCommand,
  plain,
  type RespClient,
} from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { textOf, withClients } from "./scripts_setup.ts";

const ACCOUNTS = 20;
const TRANSFERS = 100;
const TRANSFER = `
redis.call("decrby", KEYS[1], ARGV[1])
local name = "account:" .. ARGV[2]
return redis.call("incrby", name, ARGV[1])`;

Deno.test("scripts with undeclared keys are atomic for readers on all workers", async () => {
  await using server = await startServer({ workers: 3 });
  await withClients(server.port, async ([setUp, ...clients]) => {
    const names = Array.from({ length: ACCOUNTS }, (_, i) => `account:${i}`);
    await setUp.command("MSET", ...names.flatMap((name) => [name, "100"]));
    let isDone = false, sums = 0;
    const watchSum = async () => {
      for (; !isDone; sums++) {
        const values = plain(await setUp.command("MGET", ...names)) as string[];
        assert.equal(values.reduce((sum, value) => sum + Number(value), 0), ACCOUNTS * 100);
      }
    };
    const transfer = async (client: RespClient, seed: number) => {
      for (let i = 0; i < TRANSFERS; i++) {
        const from = (seed * 7 + i) % ACCOUNTS, to = (from + 1 + i % 3) % ACCOUNTS;
        const reply = await client.command(
          "EVAL",
          TRANSFER,
          "1",
          names[from],
          String(i % 9),
          String(to),
        );
        assert.equal(typeof reply, "number", Deno.inspect(reply));
      }
    };
    const watching = watchSum();
    await Promise.all(clients.map(transfer)).finally(() => isDone = true);
    await watching;
    assert.ok(sums > 0);
  });
});

async function connectToWorker(port: number, worker: number): Promise<RespClient> {
  return await until(`a client reaches worker ${worker}`, async () => {
    const client = await connect(port), line = plain(await client.command("CLIENT", "INFO"));
    if (String(line).includes(` io-thread=${worker}`)) return client;
    client.close();
  });
}

Deno.test("SCRIPT KILL ends another worker's script, but not one that has written", async () => {
  await using server = await startServer({ workers: 2 });
  // The first worker also samples keys every second, which must not make it wait for the script.
  using free = await connectToWorker(server.port, 0);
  using busy = await connectToWorker(server.port, 1);
  const kill = () => free.command("SCRIPT", "KILL");
  await busy.send(encodeCommand(["EVAL", "while true do end", "0"]));
  await until("the script is killed", async () => plain(await kill()) === "+OK");
  assert.match(textOf(await busy.reply()), /^ERR Script killed by user with SCRIPT KILL/);

  // The first loop gets the script listed as long before there is a key to sample. The second one
  // lets it publish that it has written.
  const script = `
    for i = 1, 1e7 do end
    redis.call('set', 'a', 1)
    for i = 1, 1e7 do end
    redis.log(redis.LOG_WARNING, 'has written')
    while true do end`;
  await busy.send(encodeCommand(["EVAL", script, "0"]));
  await server.untilLogged(/has written/);
  for (let i = 0; i < 30; i++) {
    assert.match(textOf(await kill()), /^UNKILLABLE /);
    await delay(SECOND_MS / 10);
  }
  await server.kill();
});

Deno.test("scripts take and return values of 20 MB, and fail at the memory limit with many of them", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using client = await connect(server.port);
  const value = new Uint8Array(20 << 20).fill(0xfe, 1000);
  const swap = "redis.call('HSET', KEYS[1], 'f', ARGV[1]) return redis.call('HGET', KEYS[1], 'f')";
  assert.deepEqual(await client.command("EVAL", swap, "1", "h", value), value);
  const longer = await client.command("EVAL", "return #(ARGV[1] .. 'x')", "0", value);
  assert.equal(longer, value.length + 1);
  await client.command("CONFIG", "SET", "busy-reply-threshold", "50");
  const many = "for i = 1, 12 do redis.call('HGET', KEYS[1], 'f') end return 'all'";
  assert.match(textOf(await client.command("EVAL", many, "1", "h")), /busy-reply-threshold/);
});

Deno.test("a script that exhausts its memory fails, and the next one can use that memory", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "128mb"] });
  using client = await connect(server.port);
  const scripts = [
    "local t = {} while true do t[#t + 1] = string.rep('x', 100000) .. #t end",
    "local s = 'x' while true do s = s .. s end",
    "return string.rep('x', 100000000)",
    "return redis.call('set', 'k', ARGV[1])",
  ];
  const long = new Uint8Array(60_000_000);
  for (const script of scripts) {
    const text = textOf(await client.command("EVAL", script, "0", long));
    assert.match(text, /not enough memory/);
    assert.equal(plain(await client.command("EVAL", "return #string.rep('x', 1000000)", "0")), 1e6);
  }
  // Deep calls, and a pattern that takes a step of the stack for each character.
  for (
    const script of [
      "local function f() return 1 + f() end return f()",
      "local function f() return pcall(f) end return {f()}",
      "return string.find(string.rep('a', 300000), string.rep('a?', 300000))",
      "local t = {} for i = 1, 900 do t = {t} end return cjson.encode(t)",
      "local function f(s) return (s:gsub('.', f)) end return f('x')",
    ]
  ) {
    await client.command("EVAL", script, "0");
    assert.equal(plain(await client.command("EVAL", "return 'fine'", "0")), "fine", script);
  }
});

Deno.test("one-off EVAL scripts are evicted, while loaded ones and those in use stay", async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  using flooder = await connect(server.port);
  const sha1Of = async (text: string) =>
    plain(await client.command("EVAL", "return redis.sha1hex(ARGV[1])", "0", text)) as string;
  const texts = ["return 'loaded'", "return 'used'", "return 'once'"], names: string[] = [];
  for (const text of texts) names.push(await sha1Of(text));
  await client.pipeline([
    ["SCRIPT", "LOAD", texts[0]],
    ["EVAL", texts[1], "0"],
    ["EVAL", texts[2], "0"],
  ]);
  for (let round = 0; round < 10; round++) {
    await flooder.pipeline(
      Array.from({ length: 900 }, (_, i) => ["EVAL", `return ${round * 900 + i}`, "0"]),
    );
    assert.equal(plain(await client.command("EVALSHA", names[1], "0")), "used");
  }
  assert.deepEqual(plain(await client.command("SCRIPT", "EXISTS", ...names)), [1, 1, 0]);
});
