// suite: long
// Shared field names in a cluster: every node fits what its source holds.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import {
  expireFields,
  featureNames,
  rowKey,
  type RowWriter,
  thinnedRow,
  wholeRow,
  writeRows,
} from "../../support/data/feature_rows.ts";
import { HISTORIES } from "../../support/data/row_histories.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import type { RunningServer } from "../../support/servers/server.ts";
import { ServerInfo } from "../../support/servers/server_numbers.ts";
import { restoreStreams } from "../../support/servers/stream_archive.ts";
import { runHere } from "../../support/servers/tool_run.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const LIMIT_BYTES = 8 * 2 ** 20;
const FLAGS = [...EVICT_ANY_KEY, "--maxmemory", `${LIMIT_BYTES}`];
/** Four snapshots, each of three to four times the limit. */
const OUTGROWING = /snapshots are outgrowing maxmemory.* needs (9|1[0-2])\d(\.\d+)? ?MiB/;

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

Deno.test("every node packs rows with field TTLs or their own order, whatever its flag", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  const flags = [...FLAGS, "--maxmemory-policy", "noeviction"];
  const names = featureNames().slice(5, 15);
  const write: RowWriter = (n) =>
    n % 2 === 0 ? HISTORIES["random order"](n) : [...wholeRow(n), expireFields(n, names, 3600)];
  const primary = await group.primary([await group.add(...flags)]);
  const replica = await group.add(...flags, "--hash-share-names", "no");
  await fill(primary, 0, 2000, write);
  assert.doesNotMatch(primary.output().stderr, OUTGROWING);
  await fill(primary, 2000, 22_000, write);
  await until("a warning about storage", () => OUTGROWING.test(primary.output().stderr));
  await expectFit(replica, 22_000);
  assert.equal(await ask(primary, "SAVE"), "+OK");
  await expectFit(await group.add(...flags), 22_000);
  await group.kill(primary);
  const next = await group.primary();
  const [ttl] = await ask(next, "HTTL", rowKey(5), "FIELDS", "1", names[0]) as number[];
  assert.ok(ttl > 3000 && ttl <= 3600, `${ttl} s`);
});

Deno.test("rows that have lost different fields fit in a replica, a backup and a new group", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  const count = 27_000;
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
  assert.ok(keyCount > 25_000, `${keyCount} rows`);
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

// 0.9.0 wrote "four jobs and deletions" with this `maxmemory` until it evicted.
Deno.test("a full group of 0.9.0 fits in its new nodes, and in a new group", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  await restoreStreams(group.urls, `${ROOT}tests/fixtures/full-0.9.0-jetstream.json.gz`);
  const keyCount = 35_992;
  const first = await group.primary([await group.add(...FLAGS)]);
  await expectFit(first, keyCount);
  const primary = await failOver(group, first, keyCount);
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
