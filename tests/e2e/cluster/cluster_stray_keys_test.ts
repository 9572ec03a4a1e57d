// suite: long
// A real cluster whose log holds keys of another group's slots: they are reported, exported and dropped.
import assert from "node:assert/strict";
import {
  BATCH_HEADER_BYTES,
  encodeClaim,
  NO_RECORD,
  writeBatchHeader,
} from "../../../src/cluster/replication/batch.ts";
import { EffectWriter } from "../../../src/wal/encoding/effect_writer.ts";
import { FRAME_RECORDS } from "../../../src/wal/files/frame.ts";
import { RECORD_HEADER_BYTES, recordFirstWord, recordSecondWord } from "../../../src/wal/record.ts";
import { put, writeEffect } from "../../support/engine/log_maker.ts";
import { until } from "../../support/polling.ts";
import { appendAfter, openStreams } from "../../support/servers/nats_servers.ts";
import { needs } from "../../support/needs.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const CLUSTER = "strays";
const KEYS = Array.from({ length: 20 }, (_, i) => `key:${i}`);

/** Writes the log of an earlier primary of group 2, which stored keys without owning any slot. */
async function writeStrayLog(url: string): Promise<void> {
  await using streams = await openStreams(url, CLUSTER, 2);
  const { log } = streams, effects = new EffectWriter(4096);
  for (const key of KEYS) writeEffect(effects, put(key, "stray"));
  const { length } = effects, start = BATCH_HEADER_BYTES + RECORD_HEADER_BYTES;
  const batch = new Uint8Array((start + length + 7) & ~7), view = new DataView(batch.buffer);
  view.setInt32(BATCH_HEADER_BYTES, recordFirstWord(length, false), true);
  view.setInt32(BATCH_HEADER_BYTES + 4, recordSecondWord(length), true);
  batch.set(effects.bytes.subarray(0, length), start);
  const header = { group: 2, epoch: { number: 1, id: 1n }, oldestMs: 0, clockMs: 0 };
  writeBatchHeader(batch, { ...header, kind: FRAME_RECORDS, number: 1, groups: 1 });
  await appendAfter(log, 0, encodeClaim(header, { after: NO_RECORD, node: "old", snapshot: "" }));
  assert.equal(await appendAfter(log, 1, batch), 2);
}

Deno.test("stray keys are reported, can be exported, and stop add-group until dropped", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  await writeStrayLog(group.nats.urls[0]);
  const [first, second] = await Promise.all(
    ["1", "2"].map((number) => group.add("--cluster-name", CLUSTER, "--cluster-group", number)),
  );
  await Promise.all([group.primary([first]), group.primary([second])]);
  assert.equal(await ask(first, "SET", KEYS[0], "owner"), "+OK");
  const info = async () => String(await ask(second, "INFO", "replication"));
  await until(
    "INFO counts them",
    async () => /cluster_stray_keys:20\r/.exec(await info()) ?? undefined,
  );
  await second.untilLogged(/WARN.*found 20 stray keys/);
  const tool = (...args: string[]) => runHere(...args, "--port", String(second.port));

  const refused = await tool("cluster", "add-group", "2");
  assert.equal(refused.code, 1);
  assert.match(refused.error, /group 2 holds 20 stray keys.*mayfly export --stray-keys/);

  {
    using client = await connect(second.port);
    const run = async (...words: string[]) => plain(await client.command(...words));
    assert.match(String(await run("GET", KEYS[0])), /MOVED/);
    assert.equal(await run("CLUSTER", "STRAYKEYS", "READ"), "+OK");
    assert.equal(await run("GET", KEYS[0]), "stray");
    assert.match(String(await run("SET", KEYS[0], "x")), /MOVED/, "writes are still redirected");
    assert.match(String(await run("GET", "elsewhere")), /MOVED/);
  }

  const folder = await Deno.makeTempDir(), file = `${folder}/keys.rdb`;
  const partial = await tool("export", file, "--node-only");
  assert.match(partial.stdout, /0 keys\n {2}20 skipped: on .*--stray-keys.*: "/);
  assert.equal(partial.code, 1);
  assert.equal((await tool("export", file, "--node-only", "--skip", "stray-keys")).code, 0);
  assert.equal((await tool("export", file, "--stray-keys")).stdout, `${file}: 20 keys\n`);
  await using target = await startServer();
  assert.equal((await runHere("import", file, "--port", String(target.port))).code, 0);
  assert.deepEqual(await ask(target, "MGET", ...KEYS), KEYS.map(() => "stray"));
  await Deno.remove(folder, { recursive: true });

  assert.match((await tool("cluster", "drop-stray-keys")).stdout, /dropped 20 stray keys/);
  assert.match(await info(), /cluster_stray_keys:0\r/);
  const added = await tool("cluster", "add-group", "2");
  assert.equal(added.code, 0, added.error);
  const sizes = await Promise.all([first, second].map((node) => ask(node, "DBSIZE")));
  assert.deepEqual(sizes.sort(), [0, 1]);
});
