// suite: long
// Random commands with valid and invalid arguments must get the same replies from redis-server and
// mayfly, and lose no connection. MAYFLY_FUZZ_RUNS sets the number of sequences, and
// MAYFLY_TEST_SEED replays a run.

import assert from "node:assert/strict";
import fc from "../support/seeded_fast_check.ts";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, encodeCommand, type RespClient } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { commandSequences, inFull } from "./random_commands.ts";
import { SEED } from "../support/seed.ts";

const RUNS = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 750);
const END = "end-of-fuzz-9a1c";
const END_BYTES = `$${END.length}\r\n${END}\r\n`;

/**
 * Redis's SORT rejects valid numbers if an earlier command left ERANGE in `errno`. Parsing an ID
 * above the int64 range clears it.
 */
const CLEAR_ERRNO = ["XRANGE", "none", "18446744073709551615", "+"];

/** Returns the raw replies as Latin-1. A final marker command shows where they end. */
async function replies(
  client: RespClient,
  commands: readonly (readonly string[])[],
): Promise<string> {
  const tried = commands.flatMap((each) => /^sort/i.test(each[0]) ? [CLEAR_ERRNO, each] : [each]);
  const all = [["FLUSHALL"], ["SELECT", "0"], ...tried, ["DISCARD"], ["ECHO", END]];
  for (const command of all) await client.send(encodeCommand(command.map(inFull)));
  return new TextDecoder("latin1").decode(await client.readRaw(END_BYTES));
}

/** Reports only the first difference, because replies can be megabytes long. */
function firstDifference(actual: string, expected: string): string {
  let at = 0;
  while (actual[at] === expected[at]) at++;
  const [here, there] = [actual, expected].map((all) =>
    JSON.stringify(all.slice(Math.max(0, at - 90), at + 90))
  );
  return `at ${at}: ${here}\ninstead of ${there}`;
}

Deno.test({
  name: "random commands get the replies of redis-server",
  ...needsReference(),
  fn: async () => {
    using data = new DataDirectory();
    await using redis = await startReference({ isLogged: true });
    await using mayfly = await startServer({
      workers: 2,
      // Redis's limit, which also applies to LCS.
      flags: ["--max-value-bytes", "512mb", ...data.flags("interval")],
    });
    const clients = await Promise.all(["2", "3"].map(async (version) => {
      const expectedFrom = await connect(redis.port), actualFrom = await connect(mayfly.port);
      // Keep Redis's hashes as listpacks, whose order can be compared, even with long values.
      const isList = ["CONFIG", "SET", "hash-max-listpack-value", "100000000"];
      for (const words of [["HELLO", version], isList]) {
        await Promise.all([expectedFrom, actualFrom].map((each) => each.command(...words)));
      }
      return { expectedFrom, actualFrom };
    }));
    const seed = SEED;
    console.log(`seed ${seed}, ${RUNS} sequences`);
    await fc.assert(
      fc.asyncProperty(commandSequences, fc.nat(1), async (commands, which) => {
        const { expectedFrom, actualFrom } = clients[which];
        const [expected, actual] = await Promise.all([
          replies(expectedFrom, commands),
          replies(actualFrom, commands),
        ]);
        if (actual !== expected) assert.fail(firstDifference(actual, expected));
      }),
      { numRuns: RUNS, seed, endOnFailure: false },
    );
    for (const { expectedFrom, actualFrom } of clients) {
      expectedFrom.close();
      actualFrom.close();
    }
  },
});
