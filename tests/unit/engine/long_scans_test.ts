// suite: long
// Commands that scan for longer than one time slice let the event loop serve other clients.
import assert from "node:assert/strict";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { turn } from "../../support/engine/node_pair.ts";

/** A slower machine only adds time slices. A command that never yields takes one turn. */
async function assertYields(client: EngineClient, ...command: string[]): Promise<void> {
  let isOver = false, turns = 0;
  const reply = client.command(...command).finally(() => isOver = true);
  for (; !isOver; turns++) await turn();
  await reply;
  assert.ok(turns > 2, `${command[0]} took ${turns} turns`);
}

Deno.test("SCAN yields during a scan of many keys", async () => {
  const client = new EngineClient(new EnginePath().engine);
  for (let from = 0; from < 400_000; from += 1000) {
    const pairs = Array.from({ length: 1000 }, (_, i) => [`key:${from + i}`, "v"]);
    await client.command("MSET", ...pairs.flat());
  }
  await assertYields(client, "SCAN", "0", "MATCH", "*none*", "COUNT", "400000");
});

Deno.test("BITCOUNT and BITPOS yield during a scan of a large string", async () => {
  const client = new EngineClient(new EnginePath(null, ["--maxmemory", "1gb"]).engine);
  await client.command("SETBIT", "bits", `${2 ** 31 - 1}`, "1");
  await assertYields(client, "BITCOUNT", "bits");
  await assertYields(client, "BITPOS", "bits", "1");
});
