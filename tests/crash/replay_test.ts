// suite: long
// The effects of all commands survive kill -9 and a restart: the contract's calls, and random ones.
import assert from "node:assert/strict";
import fc from "../support/seeded_fast_check.ts";
import { commandSequences, inFull } from "../contract/random_commands.ts";
import { CALL_GROUPS, wordsOf } from "../contract/redis_calls.ts";
import { DataDirectory, wholeState } from "../support/servers/data_directory.ts";
import { connect, encodeCommands } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { infoNumber } from "../support/servers/server_numbers.ts";
import { SEED } from "../support/seed.ts";

const SEQUENCES = Number(Deno.env.get("MAYFLY_REPLAY_RUNS") ?? 60);
/** A key that expires within this time of the first check might expire before the second. */
const FAR_MS = 120_000;

/** Drops the keys that expire before `untilMs`. Both checks must agree on the rest. */
function lasting(state: readonly string[], untilMs: number): string[] {
  return state.filter((line) => {
    const at = Number(line.slice(line.lastIndexOf(" ") + 1));
    return at < 0 || at > untilMs;
  });
}

/** Commands that end the connection or the server, or would otherwise disturb the comparison. */
const LEFT_OUT = ["QUIT", "SHUTDOWN", "CLIENT", "FLUSHALL", "BGSAVE", "SAVE", "MULTI"];
const END = "end-of-reply-91c2";
const END_BYTES = `$${END.length}\r\n${END}\r\n`;

/** Sends commands one by one, and discards their replies. */
async function send(port: number, commands: readonly Uint8Array[][]): Promise<void> {
  using client = await connect(port);
  for (const words of commands) {
    const name = new TextDecoder().decode(words[0]).toUpperCase();

    if (LEFT_OUT.includes(name)) continue;
    // Everything before the reply to ECHO belongs to the command.
    await client.send(encodeCommands([words, ["ECHO", END]]));
    await client.readRaw(END_BYTES).catch((error) => {
      const text = words.map((word) => new TextDecoder().decode(word.subarray(0, 100))).join(" ");
      throw new Error(`${text}: ${error.message}`);
    });
  }
}

Deno.test("partial changes to long values are logged as ranges, and survive kill -9", async () => {
  using data = new DataDirectory();
  const flags = data.flags("never"), sizes = [600, 10_000, 16_384, 16_385, 200_000, 1_000_000];
  const server = await startServer({ workers: 2, flags });
  let before: string[];
  {
    using client = await connect(server.port);
    for (const size of sizes) {
      await client.command("SET", `k${size}`, "v".repeat(size), "PXAT", String(2 ** 42));
      await client.command("SETBIT", `new${size}`, String(size * 8), "1");
    }
    await client.command("SAVE");
    const logBytes = await infoNumber(client, "log_bytes");
    for (let round = 0; round < 50; round++) {
      for (const size of sizes) {
        for (const key of [`k${size}`, `new${size}`]) {
          await client.command("SETBIT", key, String((round * 7919) % (size * 8)), "1");
          await client.command("APPEND", key, "w".repeat(round));
          await client.command("SETRANGE", key, String((round * 104_729) % size), "range");
          const field = String((round * 31) % size);
          await client.command("BITFIELD", key, "INCRBY", "u8", `#${field}`, "1");
        }
      }
    }
    // Whole values would be 50 * 4 * 2 * 1.2 MB.
    const grown = await infoNumber(client, "log_bytes") - logBytes;
    assert.ok(grown < 1_000_000, `the log grew by ${grown} bytes`);
    // Also cover growth from short to long, writes far past the end, ranges logged by reference,
    // and a recreated key.
    for (const size of sizes) {
      await client.command("SETRANGE", `k${size}`, String(size + 50_000), "end");
      await client.command("APPEND", `new${size}`, "x".repeat(40_000));
      await client.command("DEL", `k${size}`);
      await client.command("SETRANGE", `k${size}`, "3000", "new life");
      await client.command("SETRANGE", `k${size}`, "3", "z".repeat(100));
    }
    // The next reply waits until all earlier writes are on disk.
    await client.command("CONFIG", "SET", "appendfsync", "always");
    await client.command("SET", "last", "1");
    before = await wholeState(server.port);
  }
  await server.kill();
  await using again = await startServer({ workers: 1, flags });
  assert.deepEqual(await wholeState(again.port), before);
});

Deno.test("a restart after kill -9 restores the state that the contract's calls left", async () => {
  using data = new DataDirectory();
  const flags = [...data.flags("never"), "--max-clients", "10000"];
  const groups = Object.entries(CALL_GROUPS), rounds = 8;
  let compared = 0;
  await using servers = new AsyncDisposableStack();
  let server = servers.use(await startServer({ workers: 2, flags }));
  for (let round = 0; round < rounds; round++) {
    const chosen = groups.filter((_, i) => i % rounds === round);
    const calls = chosen.flatMap(([, calls]) => calls);
    // The last reply waits until all earlier writes are on disk.
    const last = ["CONFIG SET appendfsync always", "SET last 1"];
    await send(server.port, [...calls, ...last].map(wordsOf));
    const untilMs = Date.now() + FAR_MS;
    const before = lasting(await wholeState(server.port), untilMs);
    compared += before.length;
    await server.kill();
    server = servers.use(await startServer({ workers: 2, flags }));
    assert.deepEqual(
      lasting(await wholeState(server.port), untilMs),
      before,
      chosen.map(([group]) => group).join(),
    );
  }
});

Deno.test("a restart after kill -9 restores the state that random commands left, with snapshots between", async () => {
  using data = new DataDirectory();
  const seed = SEED;
  console.log(`seed ${seed}`);
  const flags = data.flags("always");
  const rounds = 6, sequences = fc.sample(commandSequences, { seed, numRuns: SEQUENCES });
  await using servers = new AsyncDisposableStack();
  let server = servers.use(await startServer({ workers: 1, flags }));
  for (let round = 0; round < rounds; round++) {
    using client = await connect(server.port);
    for (let i = round; i < sequences.length; i += rounds) {
      await send(server.port, sequences[i].map((words) => words.map(inFull)));
      if (i % 4 === 0) await client.command("SAVE");
    }
    const untilMs = Date.now() + FAR_MS;
    const before = lasting(await wholeState(server.port), untilMs);
    await server.kill();
    server = servers.use(await startServer({ workers: 2 - round % 2, flags }));
    assert.deepEqual(
      lasting(await wholeState(server.port), untilMs),
      before,
      `seed ${seed}, round ${round}`,
    );
  }
});
