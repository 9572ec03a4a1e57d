// SDIFF of a set and itself, which needs no scan.
import assert from "node:assert/strict";
import { EngineClient, errorOf } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

Deno.test("SDIFF is empty if its first key is repeated, and still checks every type", async () => {
  const client = new EngineClient(new EnginePath().engine);
  await client.pipeline([["SADD", "s", "a", "b"], ["SADD", "t", "a"], ["SET", "text", "v"]]);
  assert.deepEqual(await client.command("SDIFF", "s", "missing", "t", "s"), []);
  assert.match(errorOf(await client.command("SDIFF", "s", "s", "text"))!, /^WRONGTYPE/);
  assert.equal(await client.command("SDIFFSTORE", "to", "s", "t", "t"), 1);
  assert.equal(await client.command("SDIFFSTORE", "to", "s", ...Array(70).fill("t"), "s"), 0);
  assert.equal(await client.command("EXISTS", "to"), 0);
});
