// Changing or copying a large string keeps the access count that protects it from eviction.
import assert from "node:assert/strict";
import { plain } from "../../support/clients/reply_parser.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

const FLAGS = ["--maxmemory-policy", "allkeys-lfu", "--lfu-log-factor", "0"];
const LARGE = "x".repeat(600_000), READS = 20;

Deno.test("APPEND, SETRANGE and COPY of a large string do not reset its LFU count", async () => {
  const client = new EngineClient(new EnginePath(null, FLAGS).engine);
  for (const call of [["APPEND", "k", LARGE], ["SETRANGE", "k", "9", LARGE], ["COPY", "k", "c"]]) {
    await client.pipeline([["DEL", "k"], ["SET", "k", LARGE]]);
    await client.pipeline(Array.from({ length: READS }, () => ["GETRANGE", "k", "0", "0"]));
    await client.command(...call);
    const count = plain(await client.command("OBJECT", "FREQ", "k"));
    assert.ok(Number(count) >= READS, `${call[0]}: ${count}`);
  }
});
