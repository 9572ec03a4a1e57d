// `mayfly import` from RDB files and a running Redis, into a server that already has some keys.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { startRedis } from "../../support/servers/redis_server.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";

const LONG = "long".repeat(5000);
const LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
const SETTERS: readonly string[][] = [
  ["SET", "text", "value"],
  ["SET", "number", "-12345"],
  ["SET", "packed", LONG],
  ["SET", "leaves", "soon", "EX", "5000"],
  ["SET", "7", "the key is a number"],
  ["HSET", "hash", ...Array.from({ length: 1200 }, (_, i) => `f${i}`)],
  ["HSET", "small-hash", "f", "v", "g", "1"],
  ["SADD", "numbers", "1", "2", "3"],
  ["SADD", "set", ...Array.from({ length: 600 }, (_, i) => `m${i}`)],
  ["RPUSH", "list", "a", "1", LONG],
  ["ZADD", "small-scores", "1.5", "a", "-inf", "b"],
  ["ZADD", "scores", ...Array.from({ length: 600 }, (_, i) => i % 2 === 0 ? `${i / 8}` : `m${i}`)],
  ["XADD", "stream", "1-1", "field", "value"],
  ["XADD", "stream", "2-1", "field", "1", "other", LONG],
  ["XGROUP", "CREATE", "stream", "group", "0"],
  ["XREADGROUP", "GROUP", "group", "one", "COUNT", "1", "STREAMS", "stream", ">"],
];
/** How each key is read, so that its order does not count. */
const GETTERS: readonly string[][] = [
  ...["text", "number", "packed", "leaves", "7"].map((key) => ["GET", key]),
  ...["hash", "small-hash"].map((key) => ["HGETALL", key]),
  ...["numbers", "set"].map((key) => ["SMEMBERS", key]),
  ["LRANGE", "list", "0", "-1"],
  ...["small-scores", "scores"].map((key) => ["ZRANGE", key, "0", "-1", "WITHSCORES"]),
  ["XRANGE", "stream", "-", "+"],
  ["XPENDING", "stream", "group"],
];
const KEYS = new Set(
  SETTERS.map(([, key]) => key === "CREATE" || key === "GROUP" ? "stream" : key),
);

async function entries(client: RespClient): Promise<unknown[]> {
  const all: unknown[] = [];
  for (const words of GETTERS) {
    const reply = plain(await client.command(...words));
    all.push(Array.isArray(reply) ? reply.map(String).sort() : reply);
  }
  return all;
}

Deno.test({
  name: "mayfly import loads an RDB file or a running Redis, and keeps existing keys",
  ...needs("redis-server"),
  async fn() {
    await using redis = await startRedis();
    using source = await connect(redis.port);
    for (const words of SETTERS) await source.command(...words);
    await source.command("SELECT", "3");
    await source.command("SET", "other", "database");
    await source.command("SELECT", "0");
    await source.command("FUNCTION", "LOAD", LIBRARY);
    assert.equal(plain(await source.command("SAVE")), "+OK");
    const [, folder] = plain(await source.command("CONFIG", "GET", "dir")) as string[];
    const file = `${folder}/dump.rdb`, expected = await entries(source);

    await using server = await startServer({ workers: 2 });
    using target = await connect(server.port);
    const run = async (...args: string[]) => {
      const end = await runMayfly(["import", "--port", `${server.port}`, ...args]);
      assert.equal(end.code, 0, end.stderr + end.stdout);
      return end.stdout;
    };
    await target.command("SET", "text", "mine");
    const told = await run(file, "--skip", "existing");
    // One of them is kept, and there is one in another database.
    const stored = new RegExp(`${KEYS.size} keys stored`);
    assert.match(told, stored);
    assert.match(told, /\n.*1 function library\n.*1 skipped: they already exist/);
    assert.equal(plain(await target.command("GET", "text")), "mine");
    assert.match(await run(file, "--replace", "--match", "te*"), /1 key stored/);
    assert.deepEqual(await entries(target), expected);
    const ttl = Number(plain(await target.command("TTL", "leaves")));
    assert.ok(ttl > 4900 && ttl <= 5000, `${ttl}`);
    await target.command("SELECT", "3");
    assert.equal(plain(await target.command("GET", "other")), "database");

    await target.command("FLUSHALL");
    await target.command("SELECT", "0");
    assert.match(await run(`redis://127.0.0.1:${redis.port}`, "--db", "0"), stored);
    assert.deepEqual(await entries(target), expected);

    // What is damaged or no such file is told with the file's name.
    const bytes = await Deno.readFile(file);
    await Deno.writeFile(`${folder}/half.rdb`, bytes.subarray(0, bytes.length / 2));
    await Deno.writeTextFile(`${folder}/text`, "nothing of that kind");
    for (const [name, text] of [["half.rdb", /is truncated/], ["text", /not an RDB file/]]) {
      const end = await runMayfly(["import", "--port", `${server.port}`, `${folder}/${name}`]);
      assert.equal(end.code, 1);
      assert.match(end.stderr, text as RegExp);
    }
  },
});

Deno.test({
  name: "mayfly export writes a file that redis-server loads, and names what does not fit",
  ...needs("redis-server"),
  async fn() {
    const folder = await Deno.makeTempDir({ prefix: "mayfly-export-" }),
      file = `${folder}/dump.rdb`;
    try {
      await using server = await startServer({ workers: 2 });
      using source = await connect(server.port);
      for (const words of SETTERS) await source.command(...words);
      await source.command("HSET", "future", "f", "v");
      await source.command("HEXPIRE", "future", "1000", "FIELDS", "1", "f");
      await source.command("FUNCTION", "LOAD", LIBRARY);
      await source.command("SELECT", "3");
      await source.command("SET", "other", "database");
      await source.command("XADD", "jobs", "IDMP", "producer", "1", "*", "f", "v");
      await source.command("XGROUP", "CREATE", "jobs", "g", "0");
      await source.command("XREADGROUP", "GROUP", "g", "c", "STREAMS", "jobs", ">");
      const [[id]] = plain(await source.command("XRANGE", "jobs", "-", "+")) as string[][];
      await source.command("XNACK", "jobs", "g", "FAIL", "IDS", "1", id);
      await source.command("SELECT", "0");
      const { code, stdout } = await runMayfly(["export", file, "--port", `${server.port}`]);
      assert.equal(code, 1);
      assert.ok(stdout.includes(`${KEYS.size + 2} keys\n  1 function library\n`), stdout);
      assert.match(stdout, /\n {2}1 skipped: .*: "future"/);

      await using redis = await startRedis({ file });
      using target = await connect(redis.port);
      assert.deepEqual(await entries(target), await entries(source));
      assert.ok(Number(plain(await target.command("TTL", "leaves"))) > 4900);
      assert.equal(plain(await target.command("FCALL", "f", "0")), 1);
      await target.command("SELECT", "3");
      assert.equal(plain(await target.command("GET", "other")), "database");
      const claim = ["XAUTOCLAIM", "jobs", "g", "next", "60000", "0", "JUSTID"];
      assert.deepEqual(plain(await target.command(...claim)), ["0-0", [id], []]);
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
});

Deno.test("an import fails if the target evicts keys meanwhile", async () => {
  await using source = await startServer({ workers: 1 });
  await using target = await startServer({ workers: 1, flags: ["--maxmemory", "4mb"] });
  using client = await connect(source.port);
  await client.pipeline(Array.from({ length: 2000 }, (_, i) => ["SET", `${i}`, "x".repeat(4000)]));
  const from = `redis://127.0.0.1:${source.port}`;
  const { code, stderr } = await runMayfly(["import", from, "--port", `${target.port}`]);
  assert.equal(code, 1);
  assert.match(stderr, /has evicted \d+ keys during the import: raise its maxmemory/);
});
