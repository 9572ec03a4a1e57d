// suite: long
// Commands on several keys stay atomic while both workers are under load.
import assert from "node:assert/strict";
import { encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { pool } from "./workers_setup.ts";

Deno.test("MGET never sees half of an MSET while both workers do nothing else", async () => {
  const count = 512, valueBytes = 8, group = 20, runMs = 3000, readsMin = 200;
  const keys = Array.from({ length: count }, (_, i) => `half:${i}`);
  const msets = ["a", "b", "c", "d"].map((letter) =>
    encodeCommand(["MSET", ...keys.flatMap((key) => [key, letter.repeat(valueBytes)])])
  );
  await pool[0]!.send(msets[0]!);
  assert.equal(plain(await pool[0]!.reply()), "+OK");
  const mget = encodeCommand(["MGET", ...keys]);
  const header = `*${count}\r\n`.length, stride = `$8\r\n`.length + valueBytes + 2;
  const replyBytes = header + count * stride;
  const deadlineMs = performance.now() + runMs;
  let reads = 0;
  // On a busy machine longer: what counts is how much was read.
  const isOver = () => performance.now() >= deadlineMs && reads >= readsMin;
  const writers = pool.slice(0, 6).map(async (client, w) => {
    while (!isOver()) {
      for (let i = 0; i < group; i++) await client.send(msets[(w + i) % msets.length]!);
      const replies = await client.readRaw(group * "+OK\r\n".length);
      assert.equal(new TextDecoder().decode(replies), "+OK\r\n".repeat(group));
    }
  });
  const readers = pool.slice(6, 12).map(async (client) => {
    while (!isOver()) {
      for (let i = 0; i < group; i++) await client.send(mget);
      for (let i = 0; i < group; i++, reads++) {
        const reply = await client.readRaw(replyBytes);
        for (let at = header + stride; at < replyBytes; at++) {
          if (reply[at] !== reply[at - stride]) assert.fail(`read ${reads} is torn at ${at}`);
        }
      }
    }
  });
  await Promise.all([...writers, ...readers]);
});

Deno.test("MGET, EXISTS and DBSIZE never see part of an MSET or a DEL", async () => {
  const keys = Array.from({ length: 1500 }, (_, i) => `both:${i}`);
  assert.equal(plain(await pool[0]!.command("FLUSHALL")), "+OK");
  let writing = true, reads = 0;
  // In pipelines, so that both workers are busy with them at the same time.
  const writers = pool.slice(0, 6).map(async (client, w) => {
    for (let round = 0; round < 12 || writing && reads <= 100; round++) {
      const values = Array.from({ length: 8 }, (_, i) => `${w}:${round}:${"x".repeat(i * 9)}`);
      // Once a value that lies in a block.
      if (round === 6 && w === 0) values[7] = "y".repeat(20_000);
      const msets = values.map((value) => ["MSET", ...keys.flatMap((key) => [key, value])]);
      const replies = await client.pipeline([...msets, ["DEL", ...keys]]);
      assert.ok(replies.slice(0, -1).every((reply) => plain(reply) === "+OK"));
      assertAllOrNone(plain(replies.at(-1)!), keys.length, "DEL");
    }
  });
  const readers = pool.slice(6, 14).map(async (client) => {
    const round = [["MGET", ...keys], ["EXISTS", ...keys], ["DBSIZE"]];
    const asked = Array.from({ length: 5 }, () => round).flat();
    while (writing) {
      const replies = await client.pipeline(asked);
      for (let i = 0; i < replies.length; i += round.length) {
        const values = plain(replies[i]!) as (string | null)[];
        assert.equal(new Set(values).size, 1, "all keys hold one value");
        assertAllOrNone(plain(replies[i + 1]!), keys.length, "EXISTS");
        assertAllOrNone(plain(replies[i + 2]!), keys.length, "DBSIZE");
        reads++;
      }
    }
  });
  try {
    await Promise.all([...writers, Promise.race([Promise.all(writers), ...readers])]);
  } finally {
    writing = false;
  }
  await Promise.all(readers);
  assert.ok(reads > 100, `${reads} reads`);
});

function assertAllOrNone(count: unknown, all: number, command: string): void {
  assert.ok(count === 0 || count === all, `${command} of ${count} of ${all} keys`);
}
