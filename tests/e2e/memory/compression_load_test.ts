// suite: long
// Compressed values under concurrent access and across a kill.
import assert from "node:assert/strict";
import { DataDirectory, wholeState } from "../../support/servers/data_directory.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { untilInfo } from "../../support/servers/server_numbers.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { SEED } from "../../support/seed.ts";
import { compressedValues, ON, setAll, texts } from "./compression_setup.ts";

Deno.test("compressed values stay intact under concurrent access from three workers", async () => {
  await using server = await startServer({ workers: 3, flags: ON });
  const KEYS = 4, READS_MIN = 50, values = texts(KEYS, 3000), longs = texts(KEYS, 25_000);
  const isWhole = (i: number, found: string) =>
    [values[i], longs[i]].some((base) =>
      found.startsWith(base) && /^(\+tail)*$/.test(found.slice(base.length))
    );
  const endsAt = performance.now() + 3000;
  let reads = 0;
  const worker = async (number: number) => {
    using client = await connect(server.port);
    const random = randomFrom(SEED + number);
    // On a busy machine longer: what counts is how much was read.
    while (performance.now() < endsAt || reads < READS_MIN) {
      const i = random.below(KEYS), key = `key:${i}`;
      switch (random.below(7)) {
        case 0:
          await client.command("SET", key, values[i]);
          break;
        case 1:
          await client.command("SET", key, longs[i]);
          break;
        case 2:
          assert.equal(typeof plain(await client.command("APPEND", key, "+tail")), "number");
          break;
        case 3: {
          const all = plain(
            await client.command("MGET", ...values.map((_, each) => `key:${each}`)),
          ) as string[];
          all.forEach((value, each) => assert.ok(isWhole(each, value), `key ${each}`));
          break;
        }
        default: {
          const value = plain(await client.command("GET", key)) as string | null;
          assert.ok(value !== null && isWhole(i, value), `${value?.length} bytes of key ${i}`);
          reads++;
        }
      }
    }
  };
  using first = await connect(server.port);
  for (const [i, value] of values.entries()) await first.command("SET", `key:${i}`, value);
  await Promise.all(Array.from({ length: 6 }, (_, number) => worker(number)));
  await untilInfo(first, "pinned_blocks", 0);
  assert.equal(plain(await first.command("FLUSHALL")), "+OK");
  assert.equal(await compressedValues(first), 0);
});

Deno.test("compressed values survive a kill, and load with compression on or off", async () => {
  using data = new DataDirectory();
  const flags = data.flags("always");
  const values = texts(60, 2500), changed = values.map((value) => `${value}+tail`);
  let state: string[];
  {
    const server = await startServer({ workers: 2, flags: [...flags, ...ON] });
    using client = await connect(server.port);
    await setAll(client, values);
    assert.equal(await compressedValues(client), 60);
    for (let i = 0; i < 20; i++) await client.command("APPEND", `key:${i}`, "+tail");
    for (let i = 20; i < 30; i++) await client.command("RENAME", `key:${i}`, `moved:${i}`);
    await client.command("PEXPIREAT", "key:40", String(2 ** 42));
    await client.command("DEL", "key:50");
    assert.equal(await compressedValues(client), 39);
    state = await wholeState(server.port);
    await server.kill();
  }
  for (const [round, more] of [[0, []], [1, ON], [2, ON], [3, []]] as const) {
    const server = await startServer({ workers: 2, flags: [...flags, ...more] });
    using client = await connect(server.port);
    assert.deepEqual(await wholeState(server.port), state, `round ${round}`);
    // Of the log those that were changed in part stay plain; of a snapshot all are compressed.
    const count = await compressedValues(client);
    assert.equal(count, more.length === 0 ? 0 : round === 1 ? 39 : 59, `round ${round}`);
    assert.equal(plain(await client.command("GET", "key:0")), changed[0]);
    if (round === 1) assert.equal(plain(await client.command("COMPACT")), "+OK");
    await server.kill();
  }
});
