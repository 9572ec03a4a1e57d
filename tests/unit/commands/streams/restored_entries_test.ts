// RESTORE of streams whose entries span many leaves, and whose IDs cross word boundaries.
import assert from "node:assert/strict";
import { latin1 } from "../../../../src/bytes/latin1.ts";
import { Store } from "../../../../src/store/store.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

Deno.test("RESTORE keeps every entry, whatever its ID and length", async () => {
  const path = new EnginePath(), client = new EngineClient(path.engine);
  const edges = [31n, 32n, 40n, 63n].flatMap((bit) => [-2n, -1n, 0n, 1n].map((n) => 2n ** bit + n));
  const ids = [
    ...Array.from({ length: 2000 }, (_, i) => `${1 + (i >> 3)}-${i & 7}`),
    ...Array.from({ length: 300 }, (_, i) => `${1000 + i}-${2 ** 32 + 150 - i}`),
    ...edges.flatMap((ms) => edges.map((seq) => `${ms}-${seq}`)),
  ];
  await client.pipeline(
    ids.map((id, i) => ["XADD", "x", id, "f", "v".repeat(i % 500 === 0 ? 20_000 : i % 70)]),
  );
  await client.command(
    "RESTORE",
    "y",
    "0",
    latin1(await client.command("DUMP", "x") as Uint8Array),
  );
  const [x, y] = await client.pipeline([["XRANGE", "x", "-", "+"], ["XRANGE", "y", "-", "+"]]);
  assert.equal(await client.command("XLEN", "y"), ids.length);
  assert.deepEqual(y, x);
  checkInvariants(new Store(path.memory));
});
