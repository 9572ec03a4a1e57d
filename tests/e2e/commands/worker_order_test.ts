// suite: long
// Several workers behave as one: a command's results precede the reply to any later command.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const WORKERS = 3;
const ROUNDS = 20;
const NEEDS = needsLinux("SO_REUSEPORT");
const FLAGS = ["--notify-keyspace-events", "K$"];

type Round = (a: RespClient, b: RespClient, round: number) => Promise<void>;

async function run(client: RespClient, line: string): Promise<unknown> {
  return plain(await client.command(...line.split(" ")));
}

/** Returns a RESP3 client of each worker. */
async function connectToEach(port: number, stack: DisposableStack): Promise<RespClient[]> {
  const clients = new Map<string, RespClient>();
  await until("each worker has a client", async () => {
    const client = stack.use(await connect(port));
    clients.set(/io-thread=\d+/.exec(`${await run(client, "CLIENT INFO")}`)![0], client);
    await run(client, "HELLO 3");
    return clients.size;
  }, (count) => count === WORKERS);
  return [...clients.values()];
}

async function forEachPair(port: number, rounds: number, play: Round): Promise<void> {
  using stack = new DisposableStack();
  const writers = await connectToEach(port, stack);
  const readers = await connectToEach(port, stack);
  for (const a of writers) {
    for (const b of readers) {
      for (let round = 0; round < rounds; round++) await play(a, b, round);
    }
  }
}

async function assertPushedBefore(client: RespClient, line: string, push: unknown): Promise<void> {
  assert.deepEqual(await run(client, line), push);
  await client.reply();
}

for (const io of ["auto", "runtime"]) {
  const options = { workers: WORKERS, flags: [...FLAGS, "--io", io] };

  Deno.test(`a counted message precedes a later UNSUBSCRIBE with --io ${io}`, NEEDS, async () => {
    await using server = await sharedServer(options);
    await forEachPair(server.port, ROUNDS, async (a, b, round) => {
      const text = "x".repeat(round === 0 ? 300_000 : round);
      await run(b, "SUBSCRIBE news");
      assert.equal(await run(a, `PUBLISH news ${text}`), 1);
      await assertPushedBefore(b, "UNSUBSCRIBE news", ["message", "news", text]);
    });
  });

  Deno.test(`events and invalidations precede later replies with --io ${io}`, NEEDS, async () => {
    await using server = await sharedServer(options);
    const url = `http://127.0.0.1:${server.httpPort}/v1/keys/k`;
    const writes: ((client: RespClient) => Promise<unknown>)[] = [
      (client) => run(client, "SET k v"),
      (client) => client.pipeline([["MULTI"], ["SET", "k", "v"], ["EXEC"]]),
      (client) => run(client, "EVAL redis.call('SET',KEYS[1],'v') 1 k"),
      async () => (await fetch(url, { method: "PUT", body: "v" })).bytes(),
    ];
    await forEachPair(server.port, ROUNDS, async (a, b, round) => {
      const write = writes[round % writes.length];
      await run(b, "SUBSCRIBE __keyspace@0__:k");
      await write(a);
      await assertPushedBefore(b, "UNSUBSCRIBE", ["message", "__keyspace@0__:k", "set"]);
      await run(b, round < ROUNDS / 2 ? "CLIENT TRACKING ON" : "CLIENT TRACKING ON BCAST");
      await run(b, "GET k");
      await write(a);
      await assertPushedBefore(b, "CLIENT TRACKING OFF", ["invalidate", ["k"]]);
    });
  });
}

const OPTIONS = { workers: WORKERS, flags: [...FLAGS, "--io", "auto"] };

Deno.test("a later command sees changed users, settings, scripts and indexes", NEEDS, async () => {
  await using server = await sharedServer(OPTIONS);
  await forEachPair(server.port, 4, async (a, b, round) => {
    await run(a, "ACL SETUSER ann on nopass ~* +@all");
    assert.equal(await run(b, "AUTH ann any"), "+OK");
    await run(a, "ACL SETUSER ann -get");
    assert.match(`${await run(b, "GET k")}`, /NOPERM/);

    await run(a, `CONFIG SET slowlog-max-len ${700 + round}`);
    assert.match(JSON.stringify(await run(b, "CONFIG GET slowlog-max-len")), RegExp(`70${round}`));

    const sha1 = await run(a, `SCRIPT LOAD return(${round})`);
    assert.equal(await run(b, `EVALSHA ${sha1} 0`), round);
    await run(a, "SCRIPT FLUSH");
    assert.match(`${await run(b, `EVALSHA ${sha1} 0`)}`, /NOSCRIPT/);
    const code = `#!lua name=l\nredis.register_function('f', function() return ${round} end)`;
    await a.command("FUNCTION", "LOAD", "REPLACE", code);
    assert.equal(await run(b, "FCALL f 0"), round);

    await run(a, "FT.CREATE i SCHEMA t TAG");
    await run(b, `HSET document t tag${round}`);
    for (const client of [a, b]) {
      assert.match(JSON.stringify(await run(client, `FT.SEARCH i @t:{tag${round}}`)), /document/);
    }
    await run(a, "FT.DROPINDEX i DD");
    assert.deepEqual(await run(b, "FT._LIST"), []);
  });
});
