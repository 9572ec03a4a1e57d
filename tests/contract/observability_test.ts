// suite: long
// SLOWLOG, LATENCY, MONITOR and INFO's command sections, compared with redis-server.

import assert from "node:assert/strict";
import { connect, plain, type Reply, type RespClient } from "../support/clients/resp_client.ts";
import { until } from "../support/polling.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { infoNumber } from "../support/servers/server_numbers.ts";
import { startServer } from "../support/servers/server.ts";

/** Runs `act` against both servers, and returns both results. */
async function beside<Trace>(act: (client: RespClient, port: number) => Promise<Trace>) {
  await using redis = await startReference();
  await using mayfly = await startServer();
  using first = await connect(redis.port);
  using second = await connect(mayfly.port);
  return { expected: await act(first, redis.port), actual: await act(second, mayfly.port) };
}

const COMMANDS: readonly (readonly string[])[] = [
  ["SET", "model:a", "1"],
  ["get", "model:a"],
  ["MSET", ...Array.from({ length: 40 }, (_, i) => String(i))],
  ["SET", "long", "x".repeat(200)],
  ["AUTH", "secret-one"],
  // Not an unknown user: in a pipeline, Redis 8.8 omits that error reply.
  ["AUTH", "default", "secret-two"],
  ["HELLO", "2", "AUTH", "default", "secret-three"],
  ["CONFIG", "SET", "masterauth", "secret-four"],
  ["INCR", "long"],
  ["GET"],
  ["NOSUCH", "a"],
  ["CLIENT", "GETNAME"],
  ["SLOWLOG", "LEN", "x"],
  ["ECHO", 'line\r\nend "quoted" \\ \u00e9\u0007\b\t'],
];

for (const way of ["one by one", "in one pipeline"]) {
  Deno.test({
    name:
      `SLOWLOG GET records commands sent ${way} as redis-server does, with secrets redacted and long arguments truncated`,
    ...needsReference(),
    fn: async () => {
      const { expected, actual } = await beside(async (client) => {
        await client.command("CLIENT", "SETNAME", "tester");
        await client.command("CONFIG", "SET", "slowlog-log-slower-than", "0");
        await client.command("SLOWLOG", "RESET");
        const commands = [...COMMANDS, ["SLOWLOG", "GET", "100"]], replies: Reply[] = [];
        if (way === "in one pipeline") replies.push(...await client.pipeline(commands));
        else for (const words of commands) replies.push(await client.command(...words));
        const entries = plain(replies.at(-1)!) as unknown[][];
        return entries.map(([number, atS, us, args, address, name]) => {
          assert.ok(Number.isInteger(number) && Number(atS) > 1e9 && Number(us) >= 0);
          assert.match(String(address), /^127\.0\.0\.1:\d+$/);
          return { args, name };
        });
      });
      // Redis does not log unknown commands or arity errors.
      const known = expected.filter(({ args }) => (args as string[])[0] !== "CONFIG");
      const own = actual.filter(({ args }) => (args as string[])[0] !== "CONFIG");
      assert.deepEqual(own, known);
      assert.ok(JSON.stringify(actual).includes("(redacted)"));
      assert.ok(!/secret-(?:one|two|three|four)/.test(JSON.stringify(actual)));
    },
  });
}

Deno.test("logging all commands in SLOWLOG records each one, and keeps a pipeline batched", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  const count = 200, writes = Array.from({ length: count }, (_, i) => ["SET", "k", String(i)]);
  await client.command("CONFIG", "SET", "slowlog-max-len", "1000", "slowlog-log-slower-than", "0");
  let added = Infinity;
  // After a slow batch the next runs command by command, which happens on a cold server.
  for (let round = 0; added > count / 4; round++) {
    assert.ok(round < 50, `${added} groups for ${count} writes`);
    await client.command("SLOWLOG", "RESET");
    const before = await infoNumber(client, "write_groups");
    await client.pipeline(writes);
    added = await infoNumber(client, "write_groups") - before;
  }
  const entries = plain(await client.command("SLOWLOG", "GET", "-1")) as unknown[][];
  const sets = entries.filter(([, , , args]) => (args as string[])[0] === "SET");
  assert.deepEqual(sets.map(([, , , args]) => args), writes.toReversed());
  entries.forEach(([number], i) =>
    assert.equal(number, entries.length - 1 - i + Number(entries.at(-1)![0]))
  );
  const totalUs = sets.reduce((sum, [, , us]) => sum + Number(us), 0);
  assert.ok(totalUs < 1e6, `${totalUs} us`);
});

/**
 * Fields about Redis's build, allocator, threads and processes, and snapshot counters that we lack.
 */
const NOT_TOLD = new RegExp(
  "^(?:redis_(?:git_sha1|git_dirty|build_id)|monotonic_clock|multiplexing_api|atomicvar_api|gcc_version|" +
    "process_supervised|executable|client_recent_max_.*|used_memory_startup|allocator_.*|" +
    "rss_overhead_.*|used_memory_(?:lua|vm)_.*|current_(?:fork_perc|save_keys_.*)|" +
    "rdb_last_load_keys_expired|aof_rewrites_consecutive_failures|module_fork_.*|reply_buffer_.*|" +
    "used_cpu_.*_main_thread|listener0|module|# (?:Threads|Hotkeys|Keysizes)|io_thread.*|.*eventloop.*|" +
    "active_clients|total_blocking_keys.*|used_memory_peak_time|" +
    "mem_(?:replica_full|clients_normal|cluster_slot|overhead_db)_.*|rdb_saves_consecutive_failures|" +
    "evicted_scripts|total_client_processing_events|acl_access_denied_tls_cert)$",
);

Deno.test({
  name: "INFO has the sections and fields of redis-server, except those about its build",
  ...needsReference(),
  fn: async () => {
    const { expected, actual } = await beside(async (client) => {
      const text = plain(await client.command("INFO", "everything")) as string;
      return text.split("\r\n").filter((line) => line !== "").map((line) => line.split(":")[0]);
    });
    const missing = expected.filter((name) => !actual.includes(name) && !NOT_TOLD.test(name));
    assert.deepEqual(missing, []);
    const single = actual.filter((name) => name !== "module");
    assert.equal(new Set(single).size, single.length, "each once");
  },
});

Deno.test("INFO commandstats reports no time for a command that was only rejected", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  // Repeat, because only some batches are timed.
  for (let i = 0; i < 20; i++) await client.command("MGET");
  const calls = plain(await client.command("INFO", "commandstats")) as string;
  const none = "calls=0,usec=0,usec_per_call=0.00,rejected_calls=20,failed_calls=0";
  assert.ok(calls.includes(`cmdstat_mget:${none}\r\n`), calls);
  const times = plain(await client.command("INFO", "latencystats")) as string;
  assert.ok(!times.includes("mget"), times);
});

Deno.test({
  name: "INFO commandstats and latencystats count the same calls as in redis-server",
  ...needsReference(),
  fn: async () => {
    const { expected, actual } = await beside(async (client) => {
      await client.command("CONFIG", "RESETSTAT");
      for (const words of COMMANDS) await client.command(...words);
      const calls = plain(await client.command("INFO", "commandstats")) as string;
      const times = plain(await client.command("INFO", "latencystats")) as string;
      for (const line of times.trim().split("\r\n").slice(1)) {
        assert.match(
          line,
          /^latency_percentiles_usec_[a-z|]+:p50=[\d.]+,p99=[\d.]+,p99\.9=[\d.]+$/,
        );
      }
      return calls.trim().split("\r\n").map((line) =>
        line.replace(/usec=\d+,usec_per_call=\d+\.\d\d,/, "TIMES,")
      ).filter((line) => !line.startsWith("cmdstat_config")).sort();
    });
    assert.deepEqual(actual, expected);
    assert.ok(
      actual.some((line) => line === "cmdstat_incr:calls=1,TIMES,rejected_calls=0,failed_calls=1"),
    );
  },
});

Deno.test({
  name: "LATENCY HISTOGRAM replies in redis-server's shape",
  ...needsReference(),
  fn: async () => {
    const { expected, actual } = await beside(async (client) => {
      await client.command("CONFIG", "RESETSTAT");
      for (let i = 0; i < 5; i++) await client.command("SET", "k", String(i));
      await client.command("CONFIG", "GET", "port");
      const reply = plain(await client.command("LATENCY", "HISTOGRAM", "set", "get", "config"));
      return (reply as unknown[]).map((part) => {
        if (!Array.isArray(part)) return part;
        const [calls, count, word, steps] = part as [string, number, string, number[]];
        assert.ok(steps.length >= 2 && steps.length % 2 === 0, `${steps}`);
        assert.equal(steps.at(-1), count);
        for (let i = 2; i < steps.length; i += 2) assert.ok(steps[i] > steps[i - 2]);
        return [calls, count, word];
      });
    });
    const byName = (reply: unknown[]) =>
      new Map(Array.from({ length: reply.length / 2 }, (_, i) => [reply[2 * i], reply[2 * i + 1]]));
    const names = ["set", "config|get"];
    for (const name of names) {
      assert.deepEqual(byName(actual).get(name), byName(expected).get(name), name);
    }
    assert.equal(byName(actual).has("get"), false);
  },
});

Deno.test({
  name: "MONITOR shows the same as in redis-server, with secrets redacted",
  ...needsReference(),
  fn: async () => {
    const { expected, actual } = await beside(async (client, port) => {
      using watcher = await connect(port);
      assert.equal(plain(await watcher.command("MONITOR")), "+OK");
      for (const words of COMMANDS) await client.command(...words);
      await client.command("ECHO", "the-end");
      const bytes = await watcher.readRaw('"the-end"\r\n');
      return new TextDecoder().decode(bytes).trim().split("\r\n")
        .map((line) => line.replace(/^\+\d{10}\.\d{6} \[0 127\.0\.0\.1:\d+\]/, "LINE"));
    });
    assert.deepEqual(actual, expected);
    assert.ok(actual.every((line) => line.startsWith("LINE ")), actual.join("\n"));
  },
});

Deno.test({
  name: "LATENCY LATEST, HISTORY and GRAPH report a slow command as redis-server does",
  ...needsReference(),
  fn: async () => {
    const { expected, actual } = await beside(async (client) => {
      await client.command("CONFIG", "SET", "latency-monitor-threshold", "1");
      // Prepare a command that takes about 20 ms on either server.
      for (let i = 0; i < 100_000; i += 1000) {
        const pairs = Array.from({ length: 1000 }, (_, at) => [`key:${i + at}`, "v"]).flat();
        await client.command("MSET", ...pairs);
      }
      const latest = await until("an event", async () => {
        await client.command("KEYS", "*nothing*");
        return plain(await client.command("LATENCY", "LATEST")) as unknown[][];
      }, (events) => events.some(([event]) => event === "command"));
      const [event, atS, ms, maxMs] = latest.find(([event]) => event === "command")!;
      assert.ok(Number(atS) > 1e9 && Number(ms) >= 1 && Number(maxMs) >= Number(ms), `${latest}`);
      const history = plain(await client.command("LATENCY", "HISTORY", "command")) as number[][];
      assert.ok(history.every(([atS, ms]) => atS > 1e9 && ms >= 1));
      const graph = plain(await client.command("LATENCY", "GRAPH", "command")) as string;
      assert.equal(plain(await client.command("LATENCY", "RESET", "command", "nosuch")), 1);
      return [event, graph.split("\n").length > 6, graph.split("\n")[1], graph.at(-1)];
    });
    assert.deepEqual(actual, expected);
  },
});

Deno.test({
  name: "SLOWLOG, MONITOR and INFO show transactions and scripts as redis-server does",
  ...needsReference(),
  fn: async () => {
    const script = (text: string) => ["EVAL", text, "0"];
    const commands = [
      ["MULTI"],
      ["SET", "a", "1"],
      script("return redis.call('incr', 'a')"),
      ["LPUSH", "a", "1"],
      ["EXEC"],
      script("redis.call('select', 1) redis.pcall('get', 'a', 'b') return redis.call('incr', 'a')"),
      [
        "FUNCTION",
        "LOAD",
        "#!lua name=l\nredis.register_function('f', function() return redis.call('get', 'a') end)",
      ],
      ["FCALL", "f", "0"],
      ["MULTI"],
      ["GET", "discarded"],
      ["DISCARD"],
      script("return redis.error_reply('QUOTA used up')"),
      script("return redis.call('lpush', 'a', 1)"),
      script("return redis.pcall('lpush')"),
      ["ACL", "SETUSER", "default", "-lpop"],
      ["LPOP", "a"],
      ["ECHO", "the-end"],
    ];
    const { expected, actual } = await beside(async (client, port) => {
      using watcher = await connect(port);
      await watcher.command("MONITOR");
      await client.command("CONFIG", "SET", "slowlog-log-slower-than", "0");
      await client.command("CONFIG", "RESETSTAT");
      await client.command("SLOWLOG", "RESET");
      await client.pipeline(commands);
      const monitor = new TextDecoder().decode(await watcher.readRaw('"the-end"\r\n'))
        .replace(/^\+[\d.]+ /gm, "").replace(/127\.0\.0\.1:\d+/g, "client").split("\r\n");
      const slow = (plain(await client.command("SLOWLOG", "GET", "100")) as unknown[][])
        .map(([, , , args, address]) => [args, address !== ""]);
      const info = (plain(await client.command("INFO", "errorstats", "commandstats")) as string)
        .replace(/usec=\d+,usec_per_call=[\d.]+,|,slowlog_count.*/g, "").split("\r\n")
        .filter((line) => !line.startsWith("cmdstat_config")).sort();
      return { monitor, slow, info };
    });
    assert.deepEqual(actual, expected);
  },
});

Deno.test({
  name: "SLOWLOG in a transaction sees the commands before it, as in redis-server",
  ...needsReference(),
  fn: async () => {
    const length = ["SLOWLOG", "LEN"], reset = ["SLOWLOG", "RESET"], set = ["SET", "a", "1"];
    const { expected, actual } = await beside(async (client) => {
      await client.command("CONFIG", "SET", "slowlog-log-slower-than", "0");
      const commands = [reset, ["MULTI"], length, set, length, reset, length, ["EXEC"], length];
      return (await client.pipeline(commands)).map(plain);
    });
    assert.deepEqual(actual, expected);
  },
});

Deno.test({
  name: "CLIENT INFO and INFO count a client's traffic and expired fields as redis-server does",
  ...needsReference(),
  fn: async () => {
    const { expected, actual } = await beside(async (client) => {
      await client.pipeline([
        ["MULTI"],
        ["HSETEX", "h", "PX", "1", "FIELDS", "2", "a", "1", "b", "2"],
        ["EXEC"],
      ]);
      const line = plain(await client.command("CLIENT", "INFO")) as string;
      await until("expired fields", () => infoNumber(client, "expired_subkeys"), (n) => n === 2);
      await client.command("CONFIG", "RESETSTAT");
      return [line.match(/tot-net-\w+=\d+/g), await infoNumber(client, "expired_subkeys")];
    });
    assert.deepEqual(actual, expected);
  },
});
