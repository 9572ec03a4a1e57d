// suite: long
// The proxy's hits while a primary or the replication log has failed.
import assert from "node:assert/strict";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  ProxyClient,
  proxyFlags,
} from "../../support/proxy/proxy_client.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";

const NEEDS = needsAll(needs("nats-server"), needsUnix("SIGSTOP"));
const BYPASS = "fwd=bypass; detail=store";

/** Returns the outcomes of a chat and of a batch of embeddings. */
async function outcomes(proxy: ProxyClient): Promise<string[]> {
  const answers = await Promise.all([
    proxy.post(CHAT, chat("known")),
    proxy.post(EMBEDDINGS, { input: ["a", "b", "c"] }),
  ]);
  return answers.map(({ cache }) => cache);
}

const isHit = (outcome: string): boolean => /^hit/.test(outcome);

function untilHits(proxy: ProxyClient): Promise<unknown> {
  return until("both requests hit", () => outcomes(proxy), (each) => each.every(isHit));
}

Deno.test("another group's node gets its hits from a replica", NEEDS, async () => {
  await using model = await MockModel.start();
  await using cluster = await NodeGroup.start();
  const flags = [...proxyFlags(model.url), "--cluster-forward", "yes"];
  const [primary, replica] = await cluster.addPair(...flags);
  const proxy = await ProxyClient.of(await cluster.add(...flags, "--cluster-group", "2"));
  await untilHits(proxy);
  assert.equal(await ask(primary, "WAIT", "1", "0"), 1);
  model.reset();
  Deno.kill(primary.pid, "SIGSTOP");
  await until("the replica has taken over", async () => {
    assert.deepEqual((await outcomes(proxy)).map(isHit), [true, true]);
    return /^master/.test(`${await ask(replica, "ROLE")}`);
  });
  assert.equal(model.calls.length, 0);
});

Deno.test("a primary without its log serves hits until it answers CLUSTERDOWN", NEEDS, async () => {
  await using model = await MockModel.start();
  await using cluster = await NodeGroup.start();
  const start = async (level: string): Promise<ProxyClient> => {
    const flags = [...proxyFlags(model.url), "--cluster-name", level, "--consistency", level];
    const proxy = await ProxyClient.of(await cluster.add(...flags));
    await untilHits(proxy);
    return proxy;
  };
  const [quorum, all, strong] = await Promise.all(["quorum", "all", "strong"].map(start));
  await cluster.nats.whileSuspended(async () => {
    // Each of these requests takes as long as a mandate.
    assert.equal((await outcomes(strong))[0], BYPASS);
    assert.equal((await outcomes(all))[0], BYPASS);
    const read = quorum.command("GET", "key").catch(() => "closed");
    const during = await outcomes(quorum);
    const isDown = /unavailable/.test(quorum.server.output().stderr);
    assert.ok(isDown || during.every(isHit), `${during}`);
    assert.match(`${await read}`, /^closed$|^-CLUSTERDOWN/);
    await untilReply(quorum.server, /^-CLUSTERDOWN/, "GET", "key");
    assert.equal((await outcomes(quorum))[0], BYPASS);
  });
  await untilHits(quorum);
});
