// suite: long
// Large batches on several workers wait for the disk cache instead of evicting.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { FLAGS, PATIENT } from "./disk_cache_load.ts";

const VECTOR = new Uint8Array(6144), BLOCK = new Uint8Array(3_000_000);
const SCRIPT = "for i, key in ipairs(KEYS) do redis.call('SET', key, ARGV[i]) end";

Deno.test("parallel batches of every kind lose no key", async () => {
  using data = new DataDirectory();
  await using server = await startServer({
    workers: 4,
    flags: [...data.flags("interval"), ...FLAGS, "--maxmemory", "32mb"],
  });
  await Promise.all(Array.from({ length: 12 }, async (_, id) => {
    using client = await connect(server.port, PATIENT);
    const keys = (kind: string) => Array.from({ length: 500 }, (_, i) => `${kind}:${id}:${i}`);
    const set = (key: string) => ["SET", key, VECTOR];
    await client.command("MSET", ...keys("mset").flatMap((key) => [key, VECTOR]));
    await client.pipeline([["MULTI"], ...keys("multi").map(set), ["EXEC"]]);
    await client.command("EVAL", SCRIPT, "500", ...keys("script"), ...Array(500).fill(VECTOR));
    await client.pipeline(keys("pipeline").map(set));
    await client.command("SET", `block:${id}`, BLOCK);
  }));
  using client = await connect(server.port, PATIENT);
  assert.equal(await client.command("DBSIZE"), 12 * 2001);
});
