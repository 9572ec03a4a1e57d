// suite: long
// Values and fields of 1 byte to 8 MiB in a full cache with two workers: whatever survives a kill
// is intact.
import assert from "node:assert/strict";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { connect, plain, type RespClient } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { anySize, checkSizedValue, sizedValue } from "../support/data/sized_values.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";
import { until } from "../support/polling.ts";
import { EVICT_ANY_KEY } from "../support/eviction_flags.ts";

const WRITERS = 4, ROUNDS = 2, ROUND_MS = 1_200, KEYS = 60;
const MAXMEMORY_MIB = 48;

/** Writes and reads until the server is killed. */
async function write(client: RespClient, seed: number, onAnswer: () => void): Promise<void> {
  const random = randomFrom(seed), part = () => random.below(2 ** 30) / 2 ** 30;
  for (let number = seed * 1_000_000;; number++) {
    const key = random.below(KEYS), value = sizedValue(anySize(part), number);
    const commands: (string | Uint8Array)[][] = [
      [["SET", `v:${key}`, value]],
      [["SET", `v:${key}`, value, "PX", String(1 + random.below(500))]],
      [["HSET", `h:${key % 10}`, `f:${key}`, value]],
      [["HDEL", `h:${key % 10}`, `f:${key}`], ["DEL", `v:${key}`]],
      [["MULTI"], ["SET", `a:${key}`, value], ["HSET", `b:${key}`, "f", value], ["EXEC"]],
      [["GET", `v:${key}`], ["HGET", `h:${key % 10}`, `f:${key}`]],
    ][random.below(6)];
    const replies = await client.pipeline(commands).catch(() => null);
    if (replies === null) return;
    for (const reply of replies.flat()) {
      if (reply instanceof Uint8Array) checkSizedValue(reply, `seed ${SEED}, ${key}`);
      // EXEC may fail with OOM if it cannot log any more evictions.
      else assert.doesNotMatch(String(plain(reply)), /^-(?!OOM)/, `seed ${SEED}`);
    }
    onAnswer();
  }
}

/** Reads and checks all values, and returns their number. */
async function checkAll(client: RespClient): Promise<number> {
  const numbers = new Map<string, number>();
  const note = (name: string, value: Uint8Array) =>
    numbers.set(name, checkSizedValue(value, `seed ${SEED}, ${name}`));
  for (const name of plain(await client.command("KEYS", "*")) as string[]) {
    if (!/^[hb]/.test(name)) {
      const value = await client.command("GET", name);
      if (value !== null) note(name, value as Uint8Array);
      continue;
    }
    const flat = await client.command("HGETALL", name) as Uint8Array[];
    assert.ok(flat.length > 0, `seed ${SEED}: ${name} has no field`);
    for (let i = 0; i < flat.length; i += 2) note(`${name} ${plain(flat[i])}`, flat[i + 1]);
  }
  // One of the two may have been evicted since.
  for (const [name, number] of numbers) {
    const other = numbers.get(`${name.replace("a:", "b:")} f`);
    if (name.startsWith("a:") && other !== undefined) {
      assert.equal(other, number, `seed ${SEED}: half of a transaction, ${name}`);
    }
  }
  return numbers.size;
}

Deno.test("values and fields of any size are intact after kills of a full server, with snapshots between", async () => {
  using data = new DataDirectory();
  const flags = [...data.flags("interval"), ...EVICT_ANY_KEY, "--maxmemory", `${MAXMEMORY_MIB}mb`];
  let server = await startServer({ workers: 2, flags });
  try {
    for (let round = 0; round < ROUNDS; round++) {
      const writers = await Promise.all(
        Array.from({ length: WRITERS }, () => connect(server.port, { timeoutMs: 30_000 })),
      );
      const answers = writers.map(() => 0);
      const writing = writers.map((client, i) =>
        write(client, SEED + round * WRITERS + i, () => answers[i]++)
      );
      using other = await connect(server.port, { timeoutMs: 30_000 });
      await new Promise((resolve) => setTimeout(resolve, ROUND_MS / 2));
      await until("every writer has made progress", () => Math.min(...answers) > 40);
      if (round === 0) assert.equal(plain(await other.command("SAVE")), "+OK");
      await new Promise((resolve) => setTimeout(resolve, ROUND_MS / 2));
      await server.kill();
      await Promise.all(writing);
      for (const client of writers) client.close();
      server = await startServer({ workers: 2, flags });
      using reader = await connect(server.port, { timeoutMs: 30_000 });
      const count = await checkAll(reader);
      assert.ok(count > 20, `seed ${SEED}: ${count} values are left`);
    }
  } finally {
    await server.kill();
  }
});
