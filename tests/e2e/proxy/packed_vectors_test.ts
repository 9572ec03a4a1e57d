// suite: long
// Decimal vectors are stored packed, and clients and checks get the right answers.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { answerInDecimals, DECIMAL_REQUESTS } from "../../support/proxy/decimal_vectors.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import {
  EMBEDDINGS,
  ProxyClient,
  proxyFlags,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const MISS = /^fwd=miss/;
const HIT = /^hit$/;
const LARGE: typeof DECIMAL_REQUESTS = [
  [EMBEDDINGS, {
    model: "e",
    dimensions: 1536,
    input: Array.from({ length: 200 }, (_, i) => `${i}`),
  }],
];

/** Asserts that the proxy answers with this status, and with the model's own bytes. */
async function assertAnswers(
  proxy: ProxyClient,
  status: RegExp,
  requests = DECIMAL_REQUESTS,
): Promise<void> {
  for (const [path, body] of requests) {
    const { cache, text } = await proxy.post(path, body);
    const direct = await proxy.post(path, body, { "cache-control": "no-store" });
    assert.equal(direct.cache, "fwd=request");
    assert.match(cache, status, path);
    assert.ok(text.trimStart() === direct.text, path);
  }
  await proxy.untilIdle();
}

async function entryKeys(proxy: ProxyClient): Promise<string[]> {
  return await proxy.command("KEYS", "proxy:*:*[0-9a-f]") as string[];
}

async function storedVersions(proxy: ProxyClient): Promise<string> {
  const versions = new Set<unknown>();
  for (const key of await entryKeys(proxy)) {
    versions.add(await proxy.command("GETRANGE", key, "0", "3"));
  }
  return [...versions].join();
}

for (const flags of [[], ["--compress-min-bytes", "512"]]) {
  Deno.test(`packed vectors hit with the same bytes, unless damaged [${flags}]`, async () => {
    await using setup = await startProxy({ flags });
    const { model, proxy } = setup;
    model.behave = answerInDecimals;
    await assertAnswers(proxy, MISS);
    for (const key of await entryKeys(proxy)) {
      assert.ok(Number(await proxy.command("STRLEN", key)) < 256 * 4 + 500);
      await proxy.command("SETRANGE", key, "700", "xy");
    }
    for (const status of [MISS, HIT]) {
      await assertAnswers(proxy, status, [...DECIMAL_REQUESTS, ...LARGE]);
    }
  });
}

Deno.test("packed vectors hit from the disk cache", async () => {
  using data = new DataDirectory();
  const flags = ["--maxmemory", "16mb", "--disk-cache", "96mb", "--disk-cache-dir", data.path];
  await using setup = await startProxy({ flags, workers: 1 });
  const { model, proxy } = setup;
  model.behave = answerInDecimals;
  await assertAnswers(proxy, MISS, LARGE);
  using client = await connect(setup.server.port);
  for (let i = 0; i < 6000; i++) await client.command("SET", `${i}`, "x".repeat(6500));
  await assertAnswers(proxy, HIT, LARGE);
  assert.match(`${await proxy.command("INFO", "everything")}`, /^disk_cache_hits:[1-9]/m);
});

Deno.test("old packed vectors pass their checks, until the model changes", async () => {
  using clock = new ServerClock();
  await using setup = await startProxy({ clock, flags: ["--proxy-audit-share", "100"] });
  const { model, proxy, server } = setup;
  model.behave = answerInDecimals;
  await assertAnswers(proxy, MISS);
  clock.advance(7 * 86_400_000);
  await assertAnswers(proxy, /^fwd=/);
  await assertAnswers(proxy, /^(?:hit|fwd=)/);
  assert.doesNotMatch(server.output().stderr, /failed its check/);
  model.behave = (call) => answerInDecimals(call, 1);
  clock.advance(7 * 86_400_000);
  await assertAnswers(proxy, /^fwd=/);
  assert.match(server.output().stderr, /failed its check/);
});

Deno.test("a cluster packs vectors, and all nodes hit", needs("nats-server"), async () => {
  await using model = await MockModel.start();
  model.behave = answerInDecimals;
  await using group = await NodeGroup.start();
  const nodes = await group.addPair(...proxyFlags(model.url), "--cluster-forward", "yes");
  const [primary, replica] = await Promise.all(nodes.map(ProxyClient.of));
  const requests = [...DECIMAL_REQUESTS, ...LARGE];
  await assertAnswers(replica, MISS, requests);
  await until("all keys exist", async () => await ask(replica.server, "DBSIZE") === 207);
  assert.equal(await storedVersions(primary), "MFP2");
  for (const proxy of [primary, replica]) await assertAnswers(proxy, HIT, requests);
});
