// suite: long
// RESTORE of corrupt payloads with valid checksums: a value or an error, and an intact store.
// MAYFLY_FUZZ_RUNS sets the count, and MAYFLY_TEST_SEED replays a run.
import assert from "node:assert/strict";
import { writeFooter } from "../../../src/rdb/footer.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { encodeCommand } from "../../support/clients/resp_client.ts";
import { randomFrom, StoreAccess } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { SEED } from "../../support/seed.ts";

const RUNS = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 1_000);
const FOOTER_BYTES = 10, CHECK_EACH = 500;
const latin1 = (text: string) => Uint8Array.from(text, (character) => character.charCodeAt(0));

/** Values of every type, short and long. */
const VALUES = [
  "SET s text",
  "SET n -123456",
  `SET long ${"ab".repeat(400)}`,
  "HSET h a 1 b two c 3.5",
  `HSET hl ${Array.from({ length: 700 }, (_, i) => `f${i} ${i}`).join(" ")}`,
  "HSET he a 1 b 2",
  "HPEXPIREAT he 33177117420000 FIELDS 1 a",
  "RPUSH l a 1 -70000 b",
  `RPUSH ll ${"element ".repeat(3000)}`,
  "SADD is 1 2 3 70000",
  "SADD ts a 2 b",
  "ZADD z 1 a 2.5 b inf c",
  `ZADD zl ${Array.from({ length: 300 }, (_, i) => `${i / 3} m${i}`).join(" ")}`,
  "XADD x 1-1 a b c d",
  "XADD x 1-2 a e c f",
  "XADD x 5-0 g h",
  "XDEL x 1-2",
  "XGROUP CREATE x g 0",
  "XREADGROUP GROUP g me COUNT 1 STREAMS x >",
  'JSON.SET j $ {"a":[1,2]}',
];
const READS = [
  ...[
    "TYPE k",
    "TTL k",
    "OBJECT ENCODING k",
    "MEMORY USAGE k",
    "DUMP k",
    "STRLEN k",
    "GETRANGE k -5 -1",
  ],
  ...[
    "HGETALL k",
    "HLEN k",
    "HINCRBY k a 1",
    "HDEL k b",
    "LRANGE k 0 -1",
    "LPUSH k e",
    "LREM k 0 a",
    "LTRIM k 1 -2",
  ],
  ...[
    "SMEMBERS k",
    "SADD k 4 x",
    "SREM k 1",
    "ZRANGE k 0 -1 WITHSCORES",
    "ZADD k 3 a 4 n",
    "ZREMRANGEBYRANK k 0 1",
  ],
  ...[
    "XRANGE k - +",
    "XINFO STREAM k FULL",
    "XADD k * a b",
    "XREADGROUP GROUP g me STREAMS k >",
    "XTRIM k MAXLEN 1",
  ],
  ...["XPENDING k g", "COPY k k2 REPLACE", "JSON.GET k", "SORT k ALPHA", "APPEND k x"],
];

Deno.test("RESTORE returns an error or an intact value for corrupt payloads with a valid checksum", async () => {
  const seed = SEED,
    random = randomFrom(seed);
  console.log(`MAYFLY_TEST_SEED=${seed}`);
  const path = new EnginePath(null, ["--maxmemory", "64mb"]),
    { store } = new StoreAccess(path.memory);
  const run = (text: string) => path.allReplies(encodeCommand(text.split(" ")));
  for (const text of VALUES) assert.notEqual((await run(text))[0], "-", text);
  const payloads: Uint8Array[] = [];
  for (const key of "s n long h hl he l ll is ts z zl x j".split(" ")) {
    const reply = await run(`DUMP ${key}`);
    payloads.push(latin1(reply.slice(reply.indexOf("\r\n") + 2, -2)));
  }
  let taken = 0;
  for (let i = 0; i < RUNS; i++) {
    const payload = payloads[random.below(payloads.length)].slice();
    const end = payload.length - FOOTER_BYTES;
    for (let hurts = 1 + random.below(3); hurts > 0; hurts--) {
      // Mostly near the beginning, where lengths and types are.
      const at = random.below(random.below(2) === 0 ? Math.min(end, 30) : end);
      payload[at] = random.below(3) === 0
        ? payload[at] ^ (1 << random.below(8))
        : random.below(256);
    }
    writeFooter(payload, 0, end, 10);
    try {
      const reply = await path.allReplies(encodeCommand(["RESTORE", "k", "0", payload, "REPLACE"]));
      if (reply === "+OK\r\n") taken++;
      else assert.match(reply, /^-/);
      for (let reads = 3; reads > 0; reads--) await run(READS[random.below(READS.length)]);
      if (i % CHECK_EACH === 0) checkInvariants(store);
    } catch (error) {
      throw new Error(
        `MAYFLY_TEST_SEED=${seed}, payload ${i}: ${payload.subarray(0, 100).toHex()}`,
        {
          cause: error,
        },
      );
    }
  }
  checkInvariants(store);
  assert.ok(taken > 0 && taken < RUNS);
});
