// suite: long
// MGET, MGETX and EXISTS of thousands of keys are atomic, up to the limit on atomic replies.
import assert from "node:assert/strict";
import { connect, encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { numbered } from "../../support/data/row_commands.ts";
import { startServer } from "../../support/servers/server.ts";
import { pool, server } from "./workers_setup.ts";

const KEYS = numbered("key:", 3000);
const READS = 60;

function mset(value: string): string[] {
  return ["MSET", ...KEYS.flatMap((key) => [key, value])];
}

/** Runs `read` repeatedly while clients of both workers alternate between two commands. */
async function readDuring(writes: readonly string[][], read: () => Promise<void>): Promise<void> {
  const requests = writes.map(encodeCommand);
  let isDone = false;
  await pool[0].command(...writes[0]);
  const writers = pool.slice(0, 8).map(async (client) => {
    for (let i = 0; !isDone; i++) {
      await client.send(requests[i % requests.length]);
      await client.reply();
    }
  });
  try {
    for (let i = 0; i < READS; i++) await read();
  } finally {
    isDone = true;
    await Promise.all(writers);
  }
}

function assertOneValue(values: readonly unknown[]): void {
  assert.equal(values.length, KEYS.length);
  assert.equal(new Set(values).size, 1);
}

Deno.test("MGET and MGETX never mix two MSETs, over RESP, text and HTTP", async () => {
  await readDuring([mset("a"), mset("b")], async () => {
    assertOneValue(plain(await pool[10].command("MGET", ...KEYS)) as unknown[]);
    const pairs = plain(await pool[11].command("MGETX", ...KEYS)) as unknown[];
    assertOneValue(pairs.filter((_, i) => i % 2 === 0));
    await pool[12].send(`MGET ${KEYS.join(" ")}\n`);
    assertOneValue(new TextDecoder().decode(await pool[12].readRaw("\n")).trim().split(" "));
    const response = await fetch(`http://127.0.0.1:${server.httpPort}/v1/mget`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ keys: KEYS }),
    });
    assertOneValue((await response.json()).values);
  });
});

Deno.test("EXISTS never counts half of an MSET", async () => {
  await readDuring([mset("a"), ["FLUSHALL"]], async () => {
    const count = await pool[10].command("EXISTS", ...KEYS);
    assert.ok(count === 0 || count === KEYS.length, `${count} keys`);
  });
});

for (const flags of [[], ["--compress-min-bytes", "1kb"]]) {
  Deno.test(`a slow client's MGET of 24 MB is atomic, with the flags [${flags}]`, async () => {
    await using own = await startServer({ workers: 1, flags: ["--maxmemory", "1gb", ...flags] });
    using writer = await connect(own.port);
    using reader = await connect(own.port);
    await writer.command(...mset("a".repeat(8000)));
    await reader.send(encodeCommand(["MGET", ...KEYS]));
    await reader.readRaw("\r\n");
    await writer.command(...mset("b"));
    for (const _ of KEYS) assert.equal(plain(await reader.reply()), "a".repeat(8000));
  });
}

Deno.test("an MGET beyond the limit streams, and follows SWAPDB", async () => {
  const flags = ["--maxmemory", "1gb", "--client-output-bytes-max", "16mb"];
  await using own = await startServer({ workers: 1, flags });
  using writer = await connect(own.port);
  using reader = await connect(own.port);
  await writer.pipeline([mset("a".repeat(16_000)), ["SELECT", "1"], mset("b")]);
  await reader.send(encodeCommand(["MGET", ...KEYS]));
  await reader.readRaw("\r\n");
  await writer.pipeline([["SWAPDB", "0", "1"], ["FLUSHDB"]]);
  const letters = new Set<unknown>();
  for (const _ of KEYS) letters.add((plain(await reader.reply()) as string | null)?.[0]);
  assert.deepEqual([...letters], ["a", "b"]);
});
