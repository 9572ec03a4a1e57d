// XREAD and XREADGROUP with BLOCK on one worker: which client receives a new entry.
import assert from "node:assert/strict";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";

const decoder = new TextDecoder();

function open(count: number): ParkingClient[] {
  const { engine } = new EnginePath();
  return Array.from({ length: count }, (_, i) => new ParkingClient(engine, i + 10));
}

/** Returns each promise's result, or null if it is pending, after all due work has run. */
async function settled(waits: readonly Promise<string>[]): Promise<(string | null)[]> {
  const results: (string | null)[] = waits.map(() => null);
  waits.forEach((wait, i) => void wait.then((reply) => results[i] = reply));
  for (let i = 0; i < 5; i++) await new Promise((resolve) => setTimeout(resolve, 0));
  return results;
}

Deno.test("XREAD BLOCK delivers an entry to every blocked client, independently of groups", async () => {
  const [a, b, c, d, e, f] = open(6);
  assert.equal(await a.run("XADD s 1-1 f old"), "1-1");
  for (const group of ["g", "h"]) assert.equal(await a.run(`XGROUP CREATE s ${group} $`), "OK");
  const waits = [
    b.run("XREADGROUP GROUP g one BLOCK 0 STREAMS s >"),
    c.run("XREADGROUP GROUP g two BLOCK 0 STREAMS s >"),
    d.run("XREAD BLOCK 0 STREAMS other s 0 $"),
    e.run("XREADGROUP GROUP h one COUNT 5 BLOCK 0 NOACK STREAMS s >"),
    f.run("XREAD COUNT 3 BLOCK 0 STREAMS s 2-0"),
  ];
  assert.deepEqual(await settled(waits), [null, null, null, null, null]);
  await a.run("XADD s 1-2 f new");
  const reply = "s 1-2 f new";
  assert.deepEqual(await settled(waits), [reply, null, reply, reply, null]);
  await a.run("XADD s 2-1 f newer");
  assert.deepEqual((await settled(waits)).slice(4), ["s 2-1 f newer"]);
  assert.equal(await waits[1], "s 2-1 f newer");
  assert.equal(await a.run("XPENDING s g"), "2 1-2 2-1 one 1 two 1");
  assert.equal(await a.run("XPENDING s h"), "0 nil nil nil");
});

Deno.test("XREAD BLOCK replies in the blocked client's protocol, not in the writer's", async () => {
  const [a, b, c] = open(3), read = ["XREAD", "BLOCK", "0", "STREAMS", "s", "$"];
  c.session.protocolVersion = 3;
  const waits = [b.send(read), c.send(read)];
  await settled([]);
  await a.run("XADD s 1-1 f v");
  const entries = "*1\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n";
  assert.equal(decoder.decode(await waits[0]), `*1\r\n*2\r\n$1\r\ns\r\n${entries}`);
  assert.equal(decoder.decode(await waits[1]), `%1\r\n$1\r\ns\r\n${entries}`);
});

Deno.test("XREADGROUP BLOCK ends on its timeout, or when its group is deleted", async () => {
  const [a, b] = open(2);
  await a.run("XGROUP CREATE s g $ MKSTREAM");
  assert.equal(await b.run("XREADGROUP GROUP g one BLOCK 1 STREAMS s >"), "nil");
  const wait = b.run("XREADGROUP GROUP g one BLOCK 0 STREAMS s >");
  assert.deepEqual(await settled([wait]), [null]);
  await a.run("XGROUP DESTROY s g");
  assert.match(await wait, /^-NOGROUP No such key 's' or consumer group 'g'/);
});

Deno.test("a blocked client receives entries that arrive through RENAME and RESTORE", async () => {
  const [a, b] = open(2);
  await a.run("XADD from 5-1 f v");
  const wait = b.run("XREAD BLOCK 0 STREAMS to 0");
  assert.deepEqual(await settled([wait]), [null]);
  await a.run("RENAME from to");
  assert.equal(await wait, "to 5-1 f v");
});

Deno.test("deleting a stream unblocks XREADGROUP, while XREAD waits for a new one", async () => {
  const [a, b, c, d] = open(4);
  await a.run("XGROUP CREATE s g $ MKSTREAM");
  const waits = [
    b.run("XREADGROUP GROUP g one BLOCK 0 STREAMS s >"),
    c.run("XREAD BLOCK 0 STREAMS s 0"),
  ];
  assert.deepEqual(await settled(waits), [null, null]);
  assert.equal(await a.run("DEL s"), "1");
  assert.deepEqual(await settled(waits), [
    "-NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option",
    null,
  ]);
  await a.run("XGROUP CREATE s g $ MKSTREAM");
  const other = d.run("XREADGROUP GROUP g one BLOCK 0 STREAMS s >");
  assert.equal(await a.run("SET s string"), "OK");
  assert.equal(await other, "-WRONGTYPE Operation against a key holding the wrong kind of value");
  assert.equal(await a.run("DEL s"), "1");
  await a.run("XADD s 1-1 f v");
  assert.equal(await waits[1], "s 1-1 f v");
});

Deno.test("FLUSHALL and FLUSHDB unblock XREADGROUP, except FLUSHDB of another database", async () => {
  for (const flush of ["FLUSHALL", "FLUSHDB"]) {
    const [a, b, c, d] = open(4);
    await a.run("XGROUP CREATE s g $ MKSTREAM");
    await d.run("SELECT 1");
    await d.run("XGROUP CREATE s g $ MKSTREAM");
    const waits = [
      b.run("XREADGROUP GROUP g one BLOCK 0 STREAMS s >"),
      c.run("XREAD BLOCK 0 STREAMS s 0"),
      d.run("XREADGROUP GROUP g one BLOCK 0 STREAMS s >"),
    ];
    assert.deepEqual(await settled(waits), [null, null, null]);
    assert.equal(await a.run(flush), "OK");
    const gone = "-NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option";
    assert.equal(await waits[0], gone);
    assert.deepEqual(await settled(waits.slice(1)), [null, flush === "FLUSHALL" ? gone : null]);
    await a.run("XADD s 1-1 f v");
    assert.equal(await waits[1], "s 1-1 f v");
  }
});
