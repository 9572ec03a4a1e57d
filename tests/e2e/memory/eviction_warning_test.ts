// suite: long
// The warning about the first eviction of a key without a TTL.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

const CASES: readonly (readonly [write: string, warnings: number, ...flags: string[]])[] = [
  ["SET #", 1],
  ["HSET # field", 1],
  ["SETEX # 1000", 0],
  ["SET #", 0, "--maxmemory-policy", "allkeys-lfu"],
  ["RPUSH #", 1, "--maxmemory-policy", "allkeys-lfu"],
];

Deno.test("the default policy warns once of evicting any key without a TTL", async () => {
  for (const [write, warnings, ...flags] of CASES) {
    await using server = await startServer({ workers: 2, flags: ["--maxmemory", "8mb", ...flags] });
    using client = await connect(server.port);
    const wordsOf = (i: number): string[] => write.replace("#", `${i}`).split(" ");
    await client.pipeline(
      Array.from({ length: 1500 }, (_, i) => [...wordsOf(i), "x".repeat(10_000)]),
    );
    await server.stop();
    const found = server.output().stderr.match(/evicted .* no TTL/g) ?? [];
    assert.equal(found.length, warnings, `${write} ${flags}`);
  }
});
