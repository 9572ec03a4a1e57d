// suite: long
// The proxy's batches in a cluster: their cost, groups that are down, and an upgrade.
import assert from "node:assert/strict";
import { needs, needsAll } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import { embeddingAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  NO_AUDITS,
  ProxyClient,
  proxyFlags,
} from "../../support/proxy/proxy_client.ts";
import { ask, groupsOf, NodeGroup } from "../../support/servers/node_group.ts";
import {
  extractCommit,
  needsCommit,
  PREVIOUS_COMMIT,
} from "../../support/servers/released_source.ts";

const STORED = "fwd=miss; stored";

const FLAGS = [...NO_AUDITS, "--cluster-forward", "yes"];
const flagsFor = ({ url }: MockModel) => [...proxyFlags(url), ...FLAGS];

/** Checks the vectors of a batch, and returns its cache status. */
async function embed(
  proxy: ProxyClient,
  name: string,
  count: number,
  dimensions = 4,
): Promise<string> {
  const request = { input: Array.from({ length: count }, (_, i) => `${name} ${i}`), dimensions };
  const { text, cache } = await proxy.post(EMBEDDINGS, request);
  assert.equal(
    JSON.stringify(JSON.parse(text).data),
    JSON.stringify(embeddingAnswer(request).data),
  );
  return cache;
}

function untilKeys(node: { port: number }, count: number): Promise<unknown> {
  return until(`${count} keys exist`, () => ask(node, "DBSIZE"), (size) => size === count);
}

Deno.test(
  "a replica sends whole batches to a primary without a proxy",
  needs("nats-server"),
  async (t) => {
    await using model = await MockModel.start();
    await using group = await NodeGroup.start();
    const primary = await group.primary([await group.add()]);
    const replica = await group.add(...flagsFor(model)), proxy = await ProxyClient.of(replica);
    const misses = () =>
      Promise.all(
        [primary, replica].map(async (node) =>
          Number(/keyspace_misses:(\d+)/.exec(`${await ask(node, "INFO", "stats")}`)![1])
        ),
      );

    await t.step("in few messages, and with one miss for each key", async () => {
      const before = await group.nats.messageCount();
      assert.match(await embed(proxy, "few", 2048), /^fwd=miss(; stored)?$/);
      await untilKeys(replica, 2048);
      const count = await group.nats.messageCount() - before;
      assert.ok(count < 200, `${count} messages`);
      await proxy.post(CHAT, chat("once"));
      assert.deepEqual(await misses(), [0, 2049]);
    });

    await t.step("and serves a large hit by itself", async () => {
      await embed(proxy, "large", 400, 1536);
      await untilKeys(replica, 2449);
      await ask(primary, "CONFIG", "RESETSTAT");
      assert.equal(await embed(proxy, "large", 400, 1536), "hit");
      // The primary serves only the polls for the models' versions.
      assert.doesNotMatch(
        `${await ask(primary, "INFO", "commandstats")}`,
        /cmdstat_get:calls=\d{3}/,
      );
    });

    await t.step("which clients cannot do", async () => {
      for (const node of group.nodes) {
        assert.match(`${await ask(node, "PROXY-ENTRIES", "{}")}`, /unknown command/);
      }
    });
  },
);

Deno.test("a batch spans shard groups", needs("nats-server"), async (t) => {
  await using model = await MockModel.start();
  await using group = await NodeGroup.start();
  const first = await group.primary([await group.add(...flagsFor(model))]);
  const second = await group.add("--cluster-group", "2"), proxy = await ProxyClient.of(first);
  const untilHit = (name: string) =>
    until("the batch hits", async () => await embed(proxy, name, 64) === "hit");
  await until("the groups meet", async () => (await groupsOf(first)).length === 2);
  await untilHit("spread");

  await t.step("while slots move", async () => {
    assert.equal(await ask(first, "CLUSTER", "GIVE", "2", "0-8191"), "+OK");
    do assert.equal(await embed(proxy, "spread", 64), "hit"); while (
      !(await groupsOf(first)).includes("2: 0-8191")
    );
  });
  await until(
    "the keys have moved",
    async () => Number(await ask(first, "DBSIZE")) + Number(await ask(second, "DBSIZE")) === 64,
  );
  const movedCount = await ask(second, "DBSIZE");

  await t.step("with values that need several messages", async () => {
    await embed(proxy, "large", 800, 1536);
    await proxy.untilIdle();
    assert.equal(await embed(proxy, "large", 800, 1536), "hit");
  });

  await t.step("and gives up the leases that it gets too late", async () => {
    await ask(second, "CONFIG", "RESETSTAT");
    await ask(second, "CLIENT", "PAUSE", "3500", "ALL");
    const input = Array.from({ length: 64 }, (_, i) => `late ${i}`);
    assert.equal(
      (await proxy.post(EMBEDDINGS, { input }, { "cache-control": "no-cache" })).status,
      200,
    );
    await until(
      "the leases are released",
      async () => `${await ask(second, "INFO", "commandstats")}`.includes("cmdstat_lease:"),
    );
    assert.equal(await new ProxyClient(second, 0).metric("mayfly_namespace_leases"), 0);
    await untilHit("spread");
  });

  await t.step("and does not wait for one that is down", async () => {
    await group.kill(second);
    await embed(proxy, "spread", 64);
    // This pop times out before a store operation would.
    const pop = ask(first, "BLPOP", "a", "1.9").then(() => "waited");
    assert.match(await Promise.race([embed(proxy, "spread", 64), pop]), /^fwd=partial/);
    assert.equal(model.calls.at(-1)!.json.input.length, movedCount);
    await pop;
  });
});

Deno.test(
  "proxies work during an upgrade from the previous release",
  needsAll(needs("nats-server"), needsCommit(PREVIOUS_COMMIT)),
  async () => {
    await using model = await MockModel.start();
    await using group = await NodeGroup.start();
    await using source = new AsyncDisposableStack();
    const directory = source.adopt(
      await Deno.makeTempDir(),
      (path) => Deno.remove(path, { recursive: true }),
    );
    // At this level a replica answers no read.
    const flags = [...flagsFor(model), "--consistency", "strong"];
    const oldPath = group.mainPath = extractCommit(PREVIOUS_COMMIT, directory);
    const old = await ProxyClient.of(await group.primary([await group.add(...flags)]));
    group.mainPath = null;
    const upgraded = await ProxyClient.of(await group.add(...flags));
    await embed(old, "old", 600);
    assert.equal((await old.post(CHAT, chat("old"))).cache, STORED);
    assert.equal(await embed(upgraded, "old", 600), "hit");
    assert.equal((await upgraded.post(CHAT, chat("old"))).cache, "hit");
    await embed(upgraded, "old", 610);
    assert.equal((await upgraded.post(CHAT, chat("upgraded"))).cache, STORED);

    await group.stop(old.server);
    await group.primary();
    group.mainPath = oldPath;
    const oldReplica = await ProxyClient.of(await group.add(...flags));
    assert.equal((await oldReplica.post(CHAT, chat("new"))).cache, STORED);
    await embed(oldReplica, "new", 40);
    for (const each of [oldReplica, upgraded]) assert.equal(await embed(each, "new", 40), "hit");
  },
);
