// suite: long
// Deno and Node.js share their files, their locks and their cluster.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { checkDataset, RELEASES } from "../../support/data/release_dataset.ts";
import { needs, needsAll, needsNodeRuntime } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, fill, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { FLAGS, KEYS, PATIENT, valueOf } from "../memory/disk_cache_load.ts";

const NODE = needsNodeRuntime();
const RELEASE = RELEASES.at(-1)!;
const SERVE = ["serve", "--port", "0", "--workers", "1"];

Deno.test("a data directory moves between the runtimes after kill -9", NODE, async () => {
  using data = new DataDirectory();
  copyFixture(`release-${RELEASE}`, data.path);
  for (const [round, runtime] of (["deno", "node", "deno"] as const).entries()) {
    await using server = await startServer({ runtime, workers: 2, flags: data.flags("always") });
    using client = await connect(server.port);
    await checkDataset(client, RELEASE);
    await client.command("SELECT", "9");
    // One key is in the snapshot, and the other only in the WAL.
    const replies = await client.pipeline([["INCR", "saved"], ["SAVE"], ["INCR", "logged"]]);
    assert.deepEqual(replies.map(plain), [round + 1, "+OK", round + 1]);
    await server.kill();
  }
});

for (const [first, second] of [["deno", "node"], ["node", "deno"]] as const) {
  Deno.test(`the locks and the disk cache of ${first} hold for ${second}`, NODE, async () => {
    using data = new DataDirectory();
    const cache = [...FLAGS, "--maxmemory", "8mb", "--disk-cache", "64mb"];
    const flags = [...data.flags("always"), ...cache];
    const sets = KEYS.slice(0, 200).map((key) => ["SET", key, valueOf(key, 60_000)]);
    {
      await using server = await startServer({ runtime: first, workers: 1, flags });
      using client = await connect(server.port, PATIENT);
      await client.pipeline(sets);
      const cacheOnly = ["--persistence", "off", ...cache, "--disk-cache-dir", data.path];
      for (const taken of [data.flags("always"), cacheOnly]) {
        const { code, stderr } = await runMayfly([...SERVE, ...taken], { runtime: second });
        assert.equal(code, 1);
        assert.match(stderr, /is in use by another server/);
      }
    }
    await using server = await startServer({ runtime: second, workers: 1, flags });
    using client = await connect(server.port, PATIENT);
    for (const [, key, value] of sets) {
      assert.ok(plain(await client.command("GET", key)) === value, key);
    }
    assert.ok(await infoNumber(client, "disk_cache_hits") > 50);
  });
}

Deno.test(
  "a shard group fails over from Deno to Node.js and back",
  needsAll(NODE, needs("nats-server")),
  async () => {
    await using group = await NodeGroup.start();
    group.runtime = "deno";
    let primary = await group.primary([await group.add()]);
    for (const [round, runtime] of (["node", "deno"] as const).entries()) {
      assert.equal(await fill(primary, `before ${runtime}`, 100), "+OK");
      assert.doesNotMatch(String(await ask(primary, "SAVE")), /^-/);
      group.runtime = runtime;
      const replica = await group.add();
      assert.equal(await fill(primary, `beside ${runtime}`, 100), "+OK");
      await until(
        "the writes are committed",
        async () => await ask(primary, "WAIT", "1", "1000") === 1,
      );
      await group.kill(primary);
      primary = await group.primary([replica]);
      assert.match(
        String(await ask(primary, "INFO", "server")),
        new RegExp(`^runtime:${runtime}`, "im"),
      );
      await untilReply(primary, new RegExp(`^${200 * (round + 1)}$`), "DBSIZE");
    }
  },
);
