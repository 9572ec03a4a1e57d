// suite: long
// Shared field names in a cluster: the format level decides, and every node fits what its source holds.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import {
  expireFields,
  featureNames,
  featurePairs,
  rowKey,
  type RowWriter,
  thinnedRow,
  wholeRow,
  writeRows,
} from "../../support/data/feature_rows.ts";
import { HISTORIES } from "../../support/data/row_histories.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import { extractCommit, needsCommit } from "../../support/servers/released_source.ts";
import type { RunningServer } from "../../support/servers/server.ts";
import { ServerInfo } from "../../support/servers/server_numbers.ts";
import { runHere } from "../../support/servers/tool_run.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const RELEASE_0_8_0 = "a66d654";
const RELEASE_0_9_0 = "c6f425b";
const LIMIT_BYTES = 16 * 2 ** 20;
const FLAGS = [...EVICT_ANY_KEY, "--maxmemory", `${LIMIT_BYTES}`];
/** Four snapshots, each of three to four times the limit. */
const OUTGROWING = /snapshots are outgrowing maxmemory.* needs (19|2[0-5])\d(\.\d+)? ?MiB/;

async function info(node: RunningServer, name: string): Promise<number> {
  return new ServerInfo(await ask(node, "INFO") as string).number(name);
}

async function fill(
  node: RunningServer,
  from: number,
  end: number,
  write: RowWriter,
): Promise<void> {
  using client = await connect(node.port, { timeoutMs: WAIT_MS });
  await writeRows(client, end, write, from);
}

async function expectFit(node: RunningServer, keyCount: unknown): Promise<void> {
  await untilReply(node, new RegExp(`^${keyCount}$`), "DBSIZE");
  const peakBytes = await info(node, "used_memory_peak");
  assert.ok(peakBytes < LIMIT_BYTES * 1.25, `${peakBytes} bytes`);
}

Deno.test("an upgraded cluster packs its rows at level 4, on every node", {
  ...needsAll(needs("nats-server"), needsCommit(RELEASE_0_8_0)),
}, async () => {
  await using group = await NodeGroup.start();
  const flags = [...FLAGS, "--maxmemory-policy", "noeviction"];
  group.mainPath = extractCommit(RELEASE_0_8_0, group.nats.directory);
  const old = await group.primary([await group.add(...flags)]);
  await fill(old, 0, 1000, wholeRow);
  group.mainPath = null;
  await group.stop(old);
  const primary = await group.primary([await group.add(...flags)]);
  const replica = await group.add(...flags, "--hash-share-names", "no");
  await fill(primary, 1000, 20_000, wholeRow);
  const unpackedCount = await ask(primary, "DBSIZE") as number;
  await expectFit(replica, unpackedCount);
  assert.equal(await ask(primary, "SAVE"), "+OK");
  for (const node of group.nodes) assert.equal(await info(node, "packed_hashes"), 0);

  assert.equal(await ask(primary, "CLUSTER", "SETFORMAT", "4"), "+OK");
  for (const node of group.nodes) {
    await until("packed rows", async () => await info(node, "packed_hashes") === unpackedCount);
  }
  assert.doesNotMatch(primary.output().stderr, OUTGROWING);
  await fill(primary, 20_000, 50_000, wholeRow);
  await until("a warning about storage", () => OUTGROWING.test(primary.output().stderr));
  // This node loads the snapshot of level 3, and finds the new level in the log.
  await group.kill(replica);
  const restarted = await group.add(...flags);
  await expectFit(restarted, unpackedCount + 30_000);
  await group.stop(primary);
  await fill(await group.primary(), 50_000, 90_000, wholeRow);
  const fullCount = await ask(restarted, "DBSIZE") as number;
  assert.ok(fullCount > 3 * unpackedCount && fullCount < 80_000, `${fullCount} rows`);
  assert.deepEqual(await ask(restarted, "HGETALL", rowKey(5)), featurePairs(5));
  assert.equal(await ask(restarted, "SAVE"), "+OK");
  await expectFit(await group.add(...flags), fullCount);
});

Deno.test(
  "an upgraded cluster packs rows with field TTLs or their own order only at level 5, on every node",
  {
    ...needsAll(needs("nats-server"), needsCommit(RELEASE_0_9_0)),
  },
  async () => {
    await using group = await NodeGroup.start();
    const flags = [...FLAGS, "--maxmemory-policy", "noeviction"];
    const names = featureNames().slice(5, 15);
    const write: RowWriter = (n) =>
      n % 2 === 0 ? HISTORIES["random order"](n) : [...wholeRow(n), expireFields(n, names, 3600)];
    group.mainPath = extractCommit(RELEASE_0_9_0, group.nats.directory);
    const old = await group.primary([await group.add(...flags)]);
    await fill(old, 0, 5000, write);
    group.mainPath = null;
    const primary = await group.add(...flags);
    await expectFit(primary, 5000);
    await group.stop(old);
    await group.primary([primary]);
    const replica = await group.add(...flags);
    await fill(primary, 5000, 10_000, write);
    assert.equal(await ask(primary, "SAVE"), "+OK");
    await expectFit(replica, 10_000);
    // A pass counts lists by their tags, so it can take two for equal.
    for (const node of group.nodes) assert.ok(await info(node, "packed_hashes") < 10);

    assert.equal(await ask(primary, "CLUSTER", "SETFORMAT", "5"), "+OK");
    for (const node of group.nodes) {
      await until("packed rows", async () => await info(node, "packed_hashes") === 10_000);
    }
    await fill(primary, 10_000, 45_000, write);
    // This node loads the snapshot of level 4, and finds the new level in the log.
    await group.kill(replica);
    await expectFit(await group.add(...flags), 45_000);
    assert.equal(await ask(primary, "SAVE"), "+OK");
    await expectFit(await group.add(...flags), 45_000);
    await group.kill(primary);
    const [ttl] = await ask(
      await group.primary(),
      "HTTL",
      rowKey(5),
      "FIELDS",
      "1",
      names[0],
    ) as number[];
    assert.ok(ttl > 3000 && ttl <= 3600, `${ttl} s`);
  },
);

Deno.test("rows that have lost different fields fit in a replica, a backup and a new group", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  const count = 55_000;
  const primary = await group.primary([await group.add(...FLAGS)]);
  await fill(primary, 0, count, thinnedRow);
  assert.equal(await ask(primary, "SAVE"), "+OK");
  const replica = await group.add(...FLAGS);
  await expectFit(replica, count);
  await group.stop(replica);

  const backup = `${group.nats.directory}/backup`;
  assert.equal((await runHere("cluster", "backup", backup, "--port", `${primary.port}`)).error, "");
  const restore = ["--cluster-name", "restored", "--data-dir", `${backup}/group-1`];
  const restored = await group.primary([await group.add(...FLAGS, ...restore)]);
  await expectFit(restored, count);
  await group.stop(restored);

  const pair = await group.addPair(...FLAGS, "--cluster-group", "2");
  await untilReply(primary, /^\+OK/, "CLUSTER", "GIVE", "2", "0-16383");
  await untilReply(pair[0], /group,2,slots,0-16383/, "CLUSTER", "GROUPS");
  for (const node of pair) await expectFit(node, count);
});

/** Fills the primary until it evicts. Returns the number of keys. */
async function fillUp(primary: RunningServer, write: RowWriter): Promise<number> {
  for (let n = 0; await info(primary, "evicted_keys") === 0; n += 1000) {
    await fill(primary, n, n + 1000, write);
  }
  assert.equal(await ask(primary, "CONFIG", "SET", "maxmemory-policy", "noeviction"), "+OK");
  assert.equal(await ask(primary, "SAVE"), "+OK");
  const keyCount = await ask(primary, "DBSIZE") as number;
  assert.ok(keyCount > 50_000, `${keyCount} rows`);
  return keyCount;
}

/** Adds a replica, and makes it the primary. It must keep 99 % of the keys after further writes. */
async function failOver(
  group: NodeGroup,
  primary: RunningServer,
  keyCount: number,
): Promise<RunningServer> {
  const replica = await group.add(...FLAGS);
  await expectFit(replica, keyCount);
  await until(
    "a dense replica",
    async () => await info(replica, "used_memory") < LIMIT_BYTES * 1.01,
  );
  await group.stop(primary);
  await expectKept(await group.primary([replica]), keyCount);
  return replica;
}

async function expectKept(primary: RunningServer, keyCount: number): Promise<void> {
  await fill(primary, -50, 0, (n) => [...wholeRow(n), ["DEL", rowKey(n)]]);
  await until("the end of eviction", async () => await info(primary, "used_memory") <= LIMIT_BYTES);
  const keptCount = await ask(primary, "DBSIZE") as number;
  assert.ok(keptCount >= keyCount * 0.99, `${keptCount} of ${keyCount} rows`);
}

async function moveAll(group: NodeGroup, primary: RunningServer): Promise<void> {
  const keyCount = await ask(primary, "DBSIZE") as number;
  const target = await group.primary([await group.add(...FLAGS, "--cluster-group", "2")]);
  await untilReply(primary, /^\+OK/, "CLUSTER", "GIVE", "2", "0-16383");
  await untilReply(target, /group,2,slots,0-16383/, "CLUSTER", "GROUPS");
  await expectKept(target, keyCount);
}

Deno.test("a full primary of 0.9.0 fits in a new replica, and at level 5 in a new group", {
  ...needsAll(needs("nats-server"), needsCommit(RELEASE_0_9_0)),
}, async () => {
  await using group = await NodeGroup.start();
  group.mainPath = extractCommit(RELEASE_0_9_0, group.nats.directory);
  const old = await group.primary([await group.add(...FLAGS)]);
  const keyCount = await fillUp(old, HISTORIES["four jobs and deletions"]);
  group.mainPath = null;
  const primary = await failOver(group, old, keyCount);
  await untilReply(primary, /^\+OK/, "CLUSTER", "SETFORMAT", "5");
  await moveAll(group, primary);
});

Deno.test("a full table of mixed histories fits in a new replica and a new group", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  const histories = Object.values(HISTORIES);
  const primary = await group.primary([await group.add(...FLAGS)]);
  const keyCount = await fillUp(primary, (n) => histories[n % histories.length](n));
  await moveAll(group, await failOver(group, primary, keyCount));
});
