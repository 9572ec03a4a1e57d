// Pub/Sub, tracking and keyspace messages must match redis-server's byte for byte, in RESP2 and
// RESP3.
import assert from "node:assert/strict";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, encodeCommand, type RespClient } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { wordsOf } from "./redis_calls.ts";

const MARK = "end-of-reply-91ab";

/** The subscriber's calls. A call that starts with `@` is sent by another client. */
const CALLS = [
  "SUBSCRIBE a b a",
  "@PUBLISH a hello",
  "@PUBLISH b \\x00\\xff\\r\\n",
  "@PUBLISH c nobody",
  "PSUBSCRIBE a* [b-c] a*",
  "@PUBLISH a twice",
  "@PUBLISH c once",
  '@PUBLISH a ""',
  "SSUBSCRIBE a s",
  "@SPUBLISH a sharded",
  "@SPUBLISH s sharded",
  "@SPUBLISH b nobody",
  "@PUBSUB NUMSUB a b c",
  "@PUBSUB NUMPAT",
  "@PUBSUB SHARDNUMSUB a s",
  "@PUBSUB SHARDCHANNELS s*",
  "@PUBSUB CHANNELS b*",
  "PING",
  "PING again",
  "PING a b",
  "GET a",
  "CONFIG GET hz",
  "config nosuch",
  "SUBSCRIBE",
  "UNSUBSCRIBE a nosuch",
  "@PUBLISH a by-pattern",
  // Redis unsubscribes from several patterns in hash table order.
  "PUNSUBSCRIBE [b-c]",
  "PUNSUBSCRIBE",
  "PUNSUBSCRIBE",
  "@PUBLISH a nobody",
  "SUNSUBSCRIBE s a",
  "SUNSUBSCRIBE",
  "UNSUBSCRIBE",
  "UNSUBSCRIBE",
  "PING free",
  "SUBSCRIBE again",
  "RESET",
  "PING free",
  "@PUBSUB CHANNELS",
];

/** The calls of a client that uses client-side caching. */
const TRACKING_CALLS = [
  "CLIENT TRACKING ON",
  "GET a",
  "@SET a 1",
  "@SET a 2",
  "MGET a b a",
  "HGET h f",
  "EXISTS e",
  "@DEL a b",
  "@HSET h f v",
  "@SET e 1",
  "SET own 1",
  "GET own",
  "SET own 2",
  "MULTI ;; GET t ;; EXEC",
  "EVAL return\\x20redis.call('GET',KEYS[1]) 1 s",
  "@SET t 1",
  "@SET s 1",
  "GET from",
  "GET to",
  "@SET from 1",
  "GET from",
  "@RENAME from to",
  "GET a",
  "@FLUSHALL",
  "CLIENT TRACKINGINFO",
  "CLIENT GETREDIR",
  "CLIENT TRACKING ON NOLOOP",
  "GET own",
  "SET own 3",
  "GET own",
  "@SET own 4",
  "CLIENT TRACKING ON BCAST",
  "CLIENT TRACKING OFF",
  "@SET own 5",
  "CLIENT TRACKING ON BCAST PREFIX x PREFIX z",
  "@SET x1 1",
  "@SET y1 1",
  "@MSET x2 1 y2 1 x3 1",
  "CLIENT TRACKING ON BCAST PREFIX x4",
  "CLIENT TRACKINGINFO",
  "@FLUSHDB",
  "CLIENT TRACKING OFF",
  "@SET x1 1",
  "CLIENT TRACKING ON OPTIN",
  "GET o",
  "@SET o 1",
  "CLIENT CACHING YES",
  "GET o",
  "GET p",
  "@SET o 2",
  "@SET p 2",
  "CLIENT CACHING YES",
  "MULTI ;; GET o ;; GET p ;; EXEC",
  "GET q",
  "@MSET o 3 p 3 q 3",
  "CLIENT TRACKING OFF",
  "CLIENT TRACKING ON OPTOUT",
  "CLIENT CACHING NO",
  "GET o",
  "GET p",
  "@SET o 4",
  "@SET p 4",
  "RESET",
  "@SET p 5",
  "CLIENT TRACKINGINFO",
];

const decoder = new TextDecoder("latin1");

/** The calls of a transaction are separated by `;;`. */
async function send(client: RespClient, call: string): Promise<void> {
  for (const each of call.split(" ;; ")) await client.send(encodeCommand(wordsOf(each)));
  await client.send(encodeCommand(["PING", MARK]));
}

async function toldBy(client: RespClient, call: string): Promise<string> {
  await send(client, call);
  return decoder.decode(await client.readRaw(`${MARK}\r\n`));
}

for (const version of ["2", "3"]) {
  Deno.test({
    name: `subscribers receive the same bytes as from redis-server in RESP${version}`,
    ...needsReference(),
    fn: () => compare(version, CALLS),
  });
}

Deno.test({
  name: "tracking clients receive the same invalidations as from redis-server",
  ...needsReference(),
  fn: () => compare("3", TRACKING_CALLS),
});

async function compare(version: string, calls: readonly string[]): Promise<void> {
  await using redis = await startReference();
  await using mayfly = await startServer({ workers: 2 });
  using expectedFrom = await connect(redis.port);
  using actualFrom = await connect(mayfly.port);
  using redisOther = await connect(redis.port);
  using mayflyOther = await connect(mayfly.port);
  for (const client of [expectedFrom, actualFrom]) await client.command("HELLO", version);
  for (const call of calls) {
    if (call.startsWith("@")) {
      const words = wordsOf(call.slice(1));
      const expected = await redisOther.command(...words);
      assert.deepEqual(await mayflyOther.command(...words), expected, call);
    }
    // A message can arrive after the publisher's reply, so wait for as many bytes as Redis sent.
    const own = call.startsWith("@") ? "PING" : call, expected = await toldBy(expectedFrom, own);
    await send(actualFrom, own);
    const actual = decoder.decode(await actualFrom.readRaw(expected.length));
    const isOrdered = !call.startsWith("@") && !expected.includes("invalidate");
    if (isOrdered) assert.equal(actual, expected, call);
    else assert.deepEqual(inParts(actual), inParts(expected), call);
  }
}

Deno.test({
  name: "keyspace and keyevent notifications match redis-server's",
  ...needsReference(),
  fn: async () => {
    await using redis = await startReference();
    await using mayfly = await startServer({ workers: 2 });
    const [expected, actual] = await Promise.all(
      [redis.port, mayfly.port].map((port) => toldOfKeys(port)),
    );
    assert.deepEqual(actual, expected);
    assert.ok(expected.length > 30, `${expected.length} messages`);
  },
});

/**
 * Returns the notifications for a fixed series of changes. Each event class is enabled for a part.
 */
async function toldOfKeys(port: number): Promise<string[]> {
  using client = await connect(port);
  using listener = await connect(port);
  await listener.command("PSUBSCRIBE", "__key*");
  await listener.command("SUBSCRIBE", "end");
  const classes = ["KEA", "K$", "Eh", "KEAmn", "Em", "Kn", "Kgx", "", "KEg$lshzxetd"];
  for (const letters of classes) {
    await client.command("CONFIG", "SET", "notify-keyspace-events", letters);
    await client.pipeline([
      ["SELECT", "3"],
      ["SET", "a", "1"],
      ["HSET", "h", "f", "v"],
      ["GET", "nosuch"],
      ["MGET", "a", "nosuch", "other"],
      ["HGET", "h", "nosuch"],
      ["GETDEL", "nosuch"],
      ["SET", "a", "2"],
      ["MULTI"],
      ["LRANGE", "nosuch", "0", "-1"],
      ["INCR", "a"],
      ["RENAME", "a", "b"],
      ["EXEC"],
      ["EVAL", "return redis.call('APPEND', KEYS[1], 'x') + redis.call('STRLEN', 'no')", "1", "b"],
      ["HDEL", "h", "f"],
      ["DEL", "b"],
    ]);
    await client.command("PUBLISH", "end", letters);
  }
  // This key expires, which raises an event.
  await client.command("SET", "short", "v", "PX", "20");
  const told: string[] = [];
  while (!told.at(-1)?.endsWith(":expired short")) {
    const words = (await listener.reply() as Uint8Array[]).map((word) => decoder.decode(word));
    told.push(words.slice(1).join(" "));
  }
  return told;
}

/** Splits and sorts the output, because messages and PING replies may interleave. */
function inParts(raw: string): string[] {
  return raw.split(/(?=[*>+][\dPO]|\$17\r)/).sort();
}
