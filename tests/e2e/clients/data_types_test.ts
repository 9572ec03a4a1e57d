// Sets, sorted sets, lists, streams, geo and HyperLogLog commands through ioredis and node-redis,
// in RESP2 and RESP3.
import assert from "node:assert/strict";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const ROME = [12.4964, 41.9028], PARIS = [2.3522, 48.8566];
const WAIT_SECONDS = 5;

Deno.test("ioredis and node-redis can use every data type", async (t) => {
  await using server = await startServer({ workers: 2 });
  for (const version of [2, 3] as const) {
    await t.step(`ioredis in RESP${version}`, () => useIoredis(server, version));
    await t.step(`node-redis in RESP${version}`, () => useNodeRedis(server, version));
  }
});

async function useIoredis({ port }: RunningServer, protocol: 2 | 3): Promise<void> {
  const client = new Redis({ port, protocol }), other = new Redis({ port, protocol });
  /** Scores are texts or numbers, by the protocol. */
  const texts = (reply: unknown) => [reply].flat(2).map(String);
  try {
    await client.flushall();
    assert.equal(await client.sadd("tags", "a", "b", "c"), 3);
    assert.equal(await client.sadd("others", "b", "c", "d"), 3);
    assert.deepEqual(await client.smismember("tags", "a", "d"), [1, 0]);
    assert.deepEqual((await client.sinter("tags", "others")).sort(), ["b", "c"]);
    assert.equal(await client.sunionstore("all", "tags", "others"), 4);
    const members: string[] = [];
    for await (const some of client.sscanStream("all")) members.push(...some as string[]);
    assert.deepEqual(members.sort(), ["a", "b", "c", "d"]);

    assert.equal(await client.zadd("board", 1, "ann", 2.5, "bob", 9, "cy"), 3);
    assert.deepEqual(texts(await client.zscore("board", "bob")), ["2.5"]);
    assert.equal(await client.zrank("board", "cy"), 2);
    assert.deepEqual(await client.zrange("board", 2, "+inf", "BYSCORE", "LIMIT", 0, 5), [
      "bob",
      "cy",
    ]);
    assert.deepEqual(texts(await client.zrangebyscore("board", 0, 2, "WITHSCORES")), ["ann", "1"]);
    assert.deepEqual(texts(await client.zpopmax("board")), ["cy", "9"]);
    assert.equal(await client.zremrangebyscore("board", 0, 1), 1);

    assert.equal(await client.rpush("jobs", "1", "2", "3"), 3);
    assert.deepEqual(await client.lrange("jobs", 0, -1), ["1", "2", "3"]);
    assert.equal(await client.lpos("jobs", "3"), 2);
    assert.equal(await client.lmove("jobs", "done", "LEFT", "RIGHT"), "1");
    assert.equal(await client.ltrim("jobs", 1, -1), "OK");
    assert.deepEqual(await client.blpop("jobs", WAIT_SECONDS), ["jobs", "3"]);
    const waiting = other.blpop("jobs", WAIT_SECONDS);
    await client.rpush("jobs", "late");
    assert.deepEqual(await waiting, ["jobs", "late"]);

    const id = await client.xadd("events", "*", "kind", "start");
    await client.xadd("events", "MAXLEN", "~", 1000, "*", "kind", "end");
    assert.deepEqual(await client.xrange("events", "-", "+", "COUNT", 1), [[id, [
      "kind",
      "start",
    ]]]);
    assert.equal(await client.xgroup("CREATE", "events", "workers", "0"), "OK");
    await client.xreadgroup("GROUP", "workers", "one", "COUNT", 5, "STREAMS", "events", ">");
    assert.equal(await client.xack("events", "workers", String(id)), 1);
    assert.equal((await client.xpending("events", "workers"))[0], 1);

    assert.equal(await client.geoadd("cities", ...ROME, "rome", ...PARIS, "paris"), 2);
    const near = await client.geosearch(
      "cities",
      "FROMMEMBER",
      "rome",
      "BYRADIUS",
      10,
      "km",
      "ASC",
    );
    assert.deepEqual(near, ["rome"]);
    assert.equal(await client.pfadd("visitors", "a", "b", "a"), 1);
    assert.equal(await client.pfcount("visitors"), 2);
    await client.rpush("numbers", 3, 1, 2);
    assert.deepEqual(await client.sort("numbers", "DESC"), ["3", "2", "1"]);
  } finally {
    client.disconnect();
    other.disconnect();
  }
}

async function useNodeRedis({ port }: RunningServer, RESP: 2 | 3): Promise<void> {
  const client = createClient({ RESP, socket: { port } }), other = client.duplicate();
  try {
    await Promise.all([client.connect(), other.connect()]);
    await client.flushAll();
    assert.equal(await client.sAdd("tags", ["a", "b", "c"]), 3);
    assert.equal(await client.sAdd("others", ["b", "c", "d"]), 3);
    assert.deepEqual(await client.smIsMember("tags", ["a", "d"]), [1, 0]);
    assert.deepEqual([...await client.sInter(["tags", "others"])].sort(), ["b", "c"]);
    assert.equal(await client.sUnionStore("all", ["tags", "others"]), 4);
    assert.deepEqual([...await client.sMembers("all")].sort(), ["a", "b", "c", "d"]);

    const board = [
      { value: "ann", score: 1 },
      { value: "bob", score: 2.5 },
      { value: "cy", score: 9 },
    ];
    assert.equal(await client.zAdd("board", board), 3);
    assert.equal(await client.zScore("board", "bob"), 2.5);
    assert.equal(await client.zRank("board", "cy"), 2);
    assert.deepEqual(await client.zRange("board", 2, "+inf", { BY: "SCORE" }), ["bob", "cy"]);
    const ranked = await client.zRangeWithScores("board", 0, -1);
    assert.deepEqual(ranked.map((each) => ({ ...each })), board);
    assert.deepEqual({ ...await client.zPopMax("board") }, board[2]);
    const popping = other.bzPopMin("later", WAIT_SECONDS);
    await client.zAdd("later", board[0]);
    assert.deepEqual({ ...await popping }, { key: "later", ...board[0] });

    assert.equal(await client.rPush("jobs", ["1", "2", "3"]), 3);
    assert.deepEqual(await client.lRange("jobs", 0, -1), ["1", "2", "3"]);
    assert.equal(await client.lPos("jobs", "3"), 2);
    assert.equal(await client.lMove("jobs", "done", "LEFT", "RIGHT"), "1");
    const taken = await client.blPop("jobs", WAIT_SECONDS);
    assert.deepEqual({ ...taken }, { key: "jobs", element: "2" });

    const id = await client.xAdd("events", "*", { kind: "start" });
    await client.xGroupCreate("events", "workers", "0");
    const read = await client.xReadGroup(
      "workers",
      "one",
      { key: "events", id: ">" },
      { COUNT: 5 },
    );
    assert.match(JSON.stringify(read), new RegExp(`"id":"${id}","message":{"kind":"start"}`));
    assert.equal((await client.xPending("events", "workers")).pending, 1);
    assert.equal(await client.xAck("events", "workers", id), 1);
    assert.equal(await client.xLen("events"), 1);

    const [longitude, latitude] = ROME;
    assert.equal(await client.geoAdd("cities", { longitude, latitude, member: "rome" }), 1);
    const near = { radius: 10, unit: "km" } as const;
    assert.deepEqual(await client.geoSearch("cities", { longitude, latitude }, near), ["rome"]);
    assert.equal(await client.pfAdd("visitors", ["a", "b", "a"]), 1);
    assert.equal(await client.pfCount("visitors"), 2);
    await client.rPush("numbers", ["3", "1", "2"]);
    assert.deepEqual(await client.sort("numbers", { DIRECTION: "DESC" }), ["3", "2", "1"]);
  } finally {
    client.destroy();
    other.destroy();
  }
}
