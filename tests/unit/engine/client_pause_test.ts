// CLIENT PAUSE: which commands wait, overlapping pauses, and that the data stays unchanged meanwhile.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { turn } from "../../support/engine/node_pair.ts";
import { ParkingClient } from "../../support/engine/parking_client.ts";

const NO_WRITES = "#!lua flags=no-writes\nreturn 1";
const LIBRARY = `#!lua name=views
redis.register_function{function_name='look', callback=function() return 1 end, flags={'no-writes'}}
redis.register_function('touch', function() return 1 end)`;
const sha1Of = (text: string) => createHash("sha1").update(text).digest("hex");

class Server implements AsyncDisposable {
  readonly path: EnginePath;
  readonly admin: ParkingClient;
  #lastId = 1;

  constructor(...flags: string[]) {
    this.path = new EnginePath(null, flags);
    this.admin = this.open();
  }

  open(): ParkingClient {
    return new ParkingClient(this.path.engine, ++this.#lastId);
  }

  /** Whether the command is paused. Its client leaves afterwards. */
  async isPaused(words: string[], client = this.open()): Promise<boolean> {
    const reply = client.send(words), { isWaiting } = client.session;
    client.session.isClosing = isWaiting;
    if (isWaiting) client.leave();
    await reply;
    return isWaiting;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.admin.run("CLIENT UNPAUSE");
    await turn();
    await turn();
  }
}

Deno.test("PAUSE WRITE delays what Redis would replicate, directly and in EXEC", async () => {
  await using server = new Server();
  await server.admin.send(["FUNCTION", "LOAD", LIBRARY]);
  for (const text of [NO_WRITES, "return 1"]) await server.admin.send(["SCRIPT", "LOAD", text]);
  const cases: [words: string[], isPaused: boolean][] = [
    [["GET", "a"], false],
    [["SET", "a", "1"], true],
    [["PUBLISH", "news", "1"], true],
    [["SPUBLISH", "news", "1"], true],
    [["PFCOUNT", "a"], true],
    [["EVAL", "return 1", "0"], true],
    [["EVAL_RO", "return 1", "0"], false],
    [["EVAL", NO_WRITES, "0"], false],
    [["EVALSHA", sha1Of(NO_WRITES).toUpperCase(), "0"], false],
    [["EVALSHA", sha1Of("return 1"), "0"], true],
    [["EVALSHA", sha1Of("unknown"), "0"], true],
    [["FCALL", "look", "0"], false],
    [["FCALL", "touch", "0"], true],
  ];
  for (const [words, isPaused] of cases) {
    const queuing = server.open();
    await queuing.run("MULTI");
    await queuing.send(words);
    await server.admin.run("CLIENT PAUSE 60000 WRITE");
    assert.equal(await server.isPaused(words), isPaused, words.join(" "));
    assert.equal(await server.isPaused(["EXEC"], queuing), isPaused, `EXEC of ${words.join(" ")}`);
    await server.admin.run("CLIENT UNPAUSE");
  }
});

Deno.test("a pause is never shortened or weakened by another", async () => {
  await using server = new Server();
  const paused = async () => [
    await server.isPaused(["GET", "a"]),
    await server.isPaused(["SET", "a", "1"]),
  ];
  await server.admin.run("CLIENT PAUSE 10000 ALL");
  await server.admin.run("CLIENT PAUSE 30000 WRITE");
  await server.admin.run("CLIENT PAUSE 10 WRITE");
  server.path.clock.advance(5000);
  assert.deepEqual(await paused(), [true, true]);
  server.path.clock.advance(10_000);
  assert.deepEqual(await paused(), [false, true]);
  await server.admin.run("CLIENT PAUSE 10 ALL");
  server.path.clock.advance(10_000);
  assert.deepEqual(await paused(), [true, true]);
  server.path.clock.advance(5000);
  assert.deepEqual(await paused(), [false, false]);
});

Deno.test("a pause applies to the rest of its own pipeline, but not to its transaction", async () => {
  await using server = new Server();
  const request = "MULTI\r\nCLIENT PAUSE 60000 WRITE\r\nSET a 1\r\nEXEC\r\nSET a 2\r\n";
  const replies = server.path.allReplies(new TextEncoder().encode(request));
  await turn();
  assert.equal(await server.admin.run("GET a"), "1");
  assert.equal(await server.admin.run("CLIENT UNBLOCK 1"), "0");
  await server.admin.run("CLIENT UNPAUSE");
  await replies;
  assert.equal(await server.admin.run("GET a"), "2");
});

Deno.test("nothing is evicted during a pause", async () => {
  await using server = new Server("--maxmemory-policy", "allkeys-lru");
  const { engine } = server.path, { account, shards } = engine.store;
  for (let i = 0; i < 500; i++) await server.admin.run(`SET k${i} ${"x".repeat(4000)}`);
  await server.admin.send(["SCRIPT", "LOAD", NO_WRITES]);
  await server.admin.run("CLIENT PAUSE 60000 WRITE");
  account.limitBytes = account.usedBytes / 2;
  for (const shard of shards) engine.makeRoomAhead(shard);
  await server.admin.send(["EVAL", NO_WRITES, "0"]);
  assert.equal(await server.admin.run("DBSIZE"), "500");
  await server.admin.run("CLIENT UNPAUSE");
  for (const shard of shards) engine.makeRoomAhead(shard);
  assert.notEqual(await server.admin.run("DBSIZE"), "500");
});

Deno.test("a DELPREFIX that is in progress stops during a pause", async () => {
  await using server = new Server();
  const pairs = Array.from({ length: 50_000 }, (_, i) => [`old:${i}`, "v"]).flat();
  await server.admin.send(["MSET", ...pairs]);
  const deleted = server.open().run("DELPREFIX old:");
  await server.admin.run("CLIENT PAUSE 60000 WRITE");
  const left = await server.admin.run("DBSIZE");
  for (let i = 0; i < 10; i++) await turn();
  assert.notEqual(left, "0");
  assert.equal(await server.admin.run("DBSIZE"), left);
  await server.admin.run("CLIENT UNPAUSE");
  assert.equal(await deleted, "50000");
});

Deno.test("a switch-over's hold keeps the write of a client that has stopped sending", async () => {
  await using server = new Server();
  const { engine } = server.path;
  const client = server.open();
  engine.services.settings.isHeld = true;
  const reply = client.send(["SET", "a", "1"]);
  engine.endInput(client.session);
  assert.ok(client.session.isWaiting);
  engine.services.settings.isHeld = false;
  await server.admin.run("CLIENT UNPAUSE");
  await reply;
  assert.equal(await server.admin.run("GET a"), "1");
});
