// ACL rules must allow and deny the same commands as in redis-server.
import assert from "node:assert/strict";
import fc from "../support/seeded_fast_check.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, plain, type RespClient } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { USER_CALLS } from "./calls_users.ts";
import { commandSequences } from "./random_commands.ts";
import { SEED } from "../support/seed.ts";

Deno.test({
  name: "users have the same permissions and errors as in redis-server",
  ...needsReference(),
  async fn() {
    await using redis = await startReference();
    await using server = await startServer({ workers: 2 });
    const expected = await replies(redis.port), received = await replies(server.port);
    const calls = USER_CALLS.flatMap(([client, ...lines]) =>
      lines.map((line) => `${client}: ${line}`)
    );
    const differing = calls.flatMap((call, i) =>
      JSON.stringify(expected[i]) === JSON.stringify(received[i])
        ? []
        : [{ call, expected: expected[i], received: received[i] }]
    );
    assert.deepEqual(differing, []);
  },
});

/** Returns the reply to each call, or "closed" if the server closed the connection. */
async function replies(port: number): Promise<unknown[]> {
  const clients = new Map<string, RespClient>(), all: unknown[] = [];
  try {
    for (const [name, ...calls] of USER_CALLS) {
      const client = clients.get(name) ?? await connect(port);
      clients.set(name, client);
      for (const call of calls) {
        const words = [...call.matchAll(/'([^']*)'|(\S+)/g)].map((match) => match[1] ?? match[2]);
        all.push(await client.command(...words).then(plain, () => "closed"));
      }
    }
    return all;
  } finally {
    for (const client of clients.values()) client.close();
  }
}

/** Valid rules over the keys of the random commands. The fixed calls cover invalid rules. */
const rule = fc.constantFrom(
  ..."~a ~b* %R~c %W~d %RW~a %R~* allkeys resetkeys +@all -@all +get +set -set +@read +@write -@write"
    .split(" "),
  ..."+@hash +@list +@set +@sortedset +@string -@string +@keyspace +@dangerous -@dangerous +@slow +@fast"
    .split(" "),
);
const RULE_RUNS = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 60);

Deno.test({
  name: "random rules allow the commands that they allow in redis-server",
  ...needsReference(),
  async fn() {
    await using redis = await startReference();
    await using server = await startServer({ workers: 1 });
    using expected = await connect(redis.port), received = await connect(server.port);
    const seed = SEED;
    const rules = fc.array(rule, { minLength: 1, maxLength: 6 });
    await fc.assert(
      fc.asyncProperty(rules, commandSequences, async (rules, commands) => {
        const calls = [
          ["ACL", "SETUSER", "u", "reset", ...rules],
          ...commands.map((command) => ["ACL", "DRYRUN", "u", ...command]),
        ];
        for (const call of calls) {
          const words = call.map((word) => Uint8Array.from(word, (c) => c.charCodeAt(0)));
          const replies = await Promise.all(
            [received, expected].map((client) => client.command(...words).then(plain)),
          );
          assert.deepEqual(replies[0], replies[1], call.join(" "));
        }
      }),
      { numRuns: RULE_RUNS, seed },
    );
  },
});
