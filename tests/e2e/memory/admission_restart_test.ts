// suite: long
// The admission filter with a WAL, across a restart.
import assert from "node:assert/strict";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { each, HOT, MIB, present, VALUE } from "./admission_setup.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

Deno.test("--admission tinylfu answers every SET, keeps hot keys, and logs rejected ones", async () => {
  using data = new DataDirectory();
  const flags = [...data.flags("always"), ...EVICT_ANY_KEY, "--maxmemory", String(16 * MIB)];
  const server = await startServer({ workers: 2, flags: [...flags, "--admission", "tinylfu"] });
  let left = 0;
  try {
    using client = await connect(server.port, { timeoutMs: 30_000 });
    await each(client, HOT, (i) => ["SET", `hot:${i}`, VALUE]);
    for (let round = 0; round < 4; round++) {
      await each(client, HOT, (i) => ["GET", `hot:${i}`]);
      await each(client, 500, (i) => ["SET", `warm:${round}:${i}`, VALUE]);
    }
    // Three turnovers of keys that nobody asks for: by recency alone nothing of the others would be left.
    await each(client, 40_000, (i) => ["SET", `once:${i}`, VALUE]);
    left = await present(client, "hot", HOT);
    assert.ok(left > HOT * 0.7, `${left} of ${HOT} that were used are left`);
    const rejected = await infoNumber(client, "admission_rejected_keys");
    const evicted = await infoNumber(client, "evicted_keys");
    assert.ok(rejected > 20_000 && rejected <= evicted, `${rejected} refused of ${evicted}`);
    assert.ok(await infoNumber(client, "used_memory") <= 16 * MIB * 1.01);
    assert.ok(await infoNumber(client, "admission_bytes") > 0);
    assert.equal(await infoNumber(client, "out_of_memory_replies"), 0);
    const stats = JSON.parse(String(plain(await client.command("STATS"))));
    assert.equal(stats.admission, "tinylfu");
    assert.ok(stats.admission_rejected_keys >= rejected);
    // An answer that comes after it: what was let go ahead of need is written.
    await client.command("SET", "last", "x");
    left = await present(client, "hot", HOT);
  } finally {
    await server.kill();
  }
  await using again = await startServer({ workers: 2, flags });
  using client = await connect(again.port, { timeoutMs: 30_000 });
  assert.equal(await infoNumber(client, "maxmemory"), 16 * MIB);
  const found = await present(client, "hot", HOT);
  // It may have to let some more go, because it packs what it loads otherwise.
  assert.ok(found <= left && found > left * 0.7, `${found} after the restart, ${left} before`);
  assert.ok(await present(client, "once", 30_000) < 5000, "what was refused is back");
});
