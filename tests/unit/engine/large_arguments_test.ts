// suite: long
// Very long and very many arguments get one reply, and change nothing that the command does not name.
import assert from "node:assert/strict";
import { STREAM_NAME_BYTES_MAX } from "../../../src/store/store.ts";
import { allocateSlot } from "../../../src/store/memory/arena.ts";
import { EngineClient, errorOf } from "../../support/engine/engine_client.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

function createServer() {
  const replayed = new ReplayedPath(["--maxmemory", "16mb"], 2 ** 22), { engine } = replayed.path;
  return {
    replayed,
    store: engine.store,
    client: new EngineClient(engine, () => replayed.write()),
  };
}

Deno.test("a script cannot store a key that is too long", async () => {
  const { client } = createServer();
  const reply = await client.command("EVAL", "redis.call('set', ('k'):rep(40000), 1)", "0");
  assert.match(errorOf(reply)!, /key is too long/);
  assert.equal(await client.command("DBSIZE"), 0);
});

Deno.test("a stream stores names at the limit, and rejects longer ones without any change", async () => {
  const { client, replayed, store } = createServer();
  const longest = "n".repeat(STREAM_NAME_BYTES_MAX);
  const callsWith = (group: string, consumer: string) => [
    ["XGROUP", "CREATECONSUMER", "s", group, consumer],
    ["XREADGROUP", "GROUP", group, consumer, "STREAMS", "s", ">"],
    ["XCLAIM", "s", group, consumer, "0", "1-1"],
    ["XAUTOCLAIM", "s", group, consumer, "0", "0"],
  ];
  const accepted = await client.pipeline([
    ...Array.from({ length: 2000 }, (_, i) => ["SET", `other${i}`, "value"]),
    ["XADD", "s", "1-1", "f", "v"],
    ["XGROUP", "CREATE", "s", longest, "0"],
    ...callsWith(longest, longest),
  ]);
  assert.deepEqual(accepted.map(errorOf).filter((error) => error !== null), []);
  const before = replayed.state;
  for (const name of [`${longest}n`, "n".repeat(66_000)]) {
    const calls = [["XGROUP", "CREATE", "s", name, "0"], ...callsWith(longest, name)];
    for (const reply of await client.pipeline(calls)) assert.match(errorOf(reply)!, /is too long/);
  }
  checkInvariants(store);
  assert.equal(replayed.state, before);
  assert.equal(replayed.replayed(1), before);
});

Deno.test("the allocator rejects a size that no slot can hold", () => {
  const { store } = createServer();
  store.lockWrite(store.shards[0]);
  assert.throws(() => allocateSlot(store.shards[0], 66_000 / 8, false), /Cannot allocate a slot/);
  assert.equal(store.isMutating, false);
});

Deno.test("commands with 200,000 keys reply", async () => {
  const { client } = createServer(), keys = new Array<string>(200_000).fill("z");
  await client.command("ZADD", "z", "1", "member");
  for (const name of ["ZUNIONSTORE", "ZINTERSTORE"]) {
    const [count] = await client.pipeline([[name, "result", String(keys.length), ...keys]]);
    assert.equal(count, 1);
    assert.equal(plain(await client.command("ZSCORE", "result", "member")), "200000");
  }
});

Deno.test("a deeply nested script reply is valid JSON", async () => {
  const { client } = createServer();
  const script = "local t = 1 for i = 1, 100 do t = {t} end return t";
  const reply = await client.json(["EVAL", script, "0"]);
  assert.equal(reply, `{"result":${"[".repeat(100)}1${"]".repeat(100)}}`);
});

Deno.test("a script's big number is valid JSON, whatever its text", async () => {
  const { client } = createServer(), texts = ["", "012", "0x10", "+1", " 1", "-0"];
  for (const text of texts) {
    const reply = await client.json(["EVAL", "return {big_number = ARGV[1]}", "0", text]);
    assert.deepEqual(JSON.parse(reply), { result: text });
  }
});

Deno.test("INCREX with two invalid numbers has one reply", async () => {
  const { client } = createServer();
  for (const by of ["BYINT", "BYFLOAT"]) {
    const call = ["INCREX", "n", by, "1", "LBOUND", "x", "UBOUND", "y"];
    assert.match(errorOf(await client.command(...call))!, /^ERR /);
  }
});

Deno.test("a tracking prefix may be as long as a key, and no longer", async () => {
  const { client, replayed } = createServer();
  replayed.path.engine.services.sessions.set(client.session.id, client.session);
  const track = (bytes: number) =>
    client.command("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "p".repeat(bytes));
  assert.match(errorOf(await track(66_000))!, /prefix.* is too long/);
  assert.equal(plain(await track(32_768)), "+OK");
});

Deno.test("HSETEX stores a large value that an option follows, also in a transaction", async () => {
  const client = new EngineClient(new EnginePath().engine);
  const write = ["HSETEX", "k", "FIELDS", "1", "f", "v".repeat(600_000), "KEEPTTL"];
  const replies = await client.pipeline([write, ["MULTI"], write, ["EXEC"]]);
  assert.deepEqual([replies[0], replies[3]], [1, [1]]);
});
