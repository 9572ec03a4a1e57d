// suite: long
// The order of a hash's fields and the events for single fields, compared with Redis 8.8.
import assert from "node:assert/strict";
import { connect, plain } from "../support/clients/resp_client.ts";
import { SEED } from "../support/seed.ts";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { ask, untilReply } from "../support/servers/node_group.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { startServer } from "../support/servers/server.ts";
import { randomFrom } from "../support/store/store_access.ts";

const SIZES: readonly (readonly [fields: number, bytes: number])[] = [
  [512, 1],
  [120, 64],
  [512, 64],
];

/** Fills a hash, deletes and adds fields until its order is mixed, shrinks it, and fills it again. */
function callsFor(key: string, fields: number, bytes: number): string[][] {
  const random = randomFrom(SEED), name = (i: number) => String(i).padStart(bytes, "f");
  const set = (i: number) => ["HSET", key, name(i), "v".repeat(1 + random.below(bytes))];
  const all = Array.from({ length: fields }, (_, i) => i);
  const reads = [["HKEYS", key], ["HSCAN", key, "0", "COUNT", "1"]];
  const churn = Array.from({ length: 3000 }, () => random.below(fields))
    .map((i) => random.below(3) === 0 ? ["HDEL", key, name(i)] : set(i));
  const shrink = ["HDEL", key, ...all.slice(10).map(name)];
  const refill = ["HSET", key, ...all.toReversed().flatMap((i) => set(i).slice(2))];
  return [all.map(set), churn, [shrink], [refill]].flatMap((calls) => [...calls, ...reads])
    .concat([["COPY", key, `${key}:copy`], ["HGETALL", `${key}:copy`]]);
}

async function eventsOf(port: number): Promise<unknown[]> {
  using client = await connect(port), subscriber = await connect(port);
  const events: unknown[] = [];
  await subscriber.command("PSUBSCRIBE", "*");
  const calls = `CONFIG SET notify-keyspace-events AKEocSTIV; HSET h a 1 b 2 a 3; HSET h a 4;
    HSET x\ny a 1; HINCRBY h c 1; HDEL h b none; HEXPIRE h 900 FIELDS 2 a none; HPERSIST h FIELDS 1 a;
    HSETEX h EXAT 1 FIELDS 2 a 1 n 2; SET h 1; SET h 2; INCR h; RPUSH l a; RENAME l h;
    HSETEX e PX 30 FIELDS 1 f 1`;
  await client.pipeline(calls.split(/;\s+/).map((call) => call.split(" ")));
  while (!String(events.at(-1)).endsWith(":del,e")) events.push(plain(await subscriber.reply()));
  return events;
}

Deno.test({
  name: "hashes of up to 512 short fields have the same order and events as in Redis",
  ...needsReference(),
  async fn() {
    using data = new DataDirectory();
    await using redis = await startReference();
    const calls = SIZES.flatMap(([fields, bytes], i) => callsFor(`hash${i}`, fields, bytes));
    const assertOrder = async (mayfly: { port: number }, key: string, own = key) =>
      assert.deepEqual(await ask(mayfly, "HKEYS", own), await ask(redis, "HKEYS", key));
    for (const isRestarted of [false, true]) {
      await using mayfly = await startServer({ workers: 1, flags: data.flags("interval") });
      if (!isRestarted) {
        using theirs = await connect(redis.port), ours = await connect(mayfly.port);
        assert.deepEqual(
          (await ours.pipeline(calls)).map(plain),
          (await theirs.pipeline(calls)).map(plain),
        );
        await ours.command(
          "RESTORE",
          "restored",
          "0",
          await theirs.command("DUMP", "hash2") as Uint8Array,
        );
        assert.deepEqual(await eventsOf(mayfly.port), await eventsOf(redis.port));
        await untilReply(mayfly, /OK/, "SAVE");
        await ours.command("RENAME", "hash0:copy", "logged");
      }
      for (const key of ["hash0", "hash1", "hash2"]) await assertOrder(mayfly, key);
      await assertOrder(mayfly, "hash2", "restored");
      await assertOrder(mayfly, "hash0", "logged");
      await mayfly.stop();
    }
  },
});
