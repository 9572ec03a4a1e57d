// suite: long
// Loading a model through the proxy, with kill -9, a client that leaves, and a cluster.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import { ProxyClient, proxyFlags, startProxy } from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";

const FLAGS = ["--proxy-cache-path", "/v2/models/*/infer"];
const LOAD = "/v2/repository/models/m/load";

/** Each of the model's answers differs from all others. */
async function predict(proxy: ProxyClient, name = "m"): Promise<string> {
  return (await proxy.post(`/v2/models/${name}/infer`, {})).text;
}

Deno.test("a load outlasts kill -9 right after its success", async () => {
  using data = new DataDirectory();
  await using model = await MockModel.start();
  const flags = [...proxyFlags(model.url), ...FLAGS, ...data.flags("always")];
  await using first = await startServer({ workers: 2, flags });
  const before = await ProxyClient.of(first);
  const old = await predict(before);
  const other = await predict(before, "other");
  await before.untilIdle();
  await before.post(LOAD, "");
  await first.kill();
  await using second = await startServer({ workers: 2, flags });
  const after = await ProxyClient.of(second);
  assert.notEqual(await predict(after), old);
  // It may be an ensemble.
  assert.notEqual(await predict(after, "other"), other);
  assert.match(String(await after.command("INFO", "proxy")), /model="m",version="loaded"/);
});

Deno.test("a load that succeeds after its client has left retires the entries", async () => {
  await using setup = await startProxy({ workers: 1, flags: FLAGS });
  const { model, proxy, server } = setup;
  const old = await predict(proxy);
  const release = model.hold();
  const client = await Deno.connect({ hostname: "127.0.0.1", port: proxy.port });
  const request = `POST ${LOAD} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n`;
  await client.write(new TextEncoder().encode(request));
  await until("the load has begun", () => model.calls.length === 2);
  client.close();
  assert.equal(await predict(proxy), old);
  release();
  await until("the load is logged", () => server.output().stderr.includes("answers are retired"));
  assert.notEqual(await predict(proxy), old);
  await proxy.untilIdle();
});

Deno.test("a load through one node applies at once on another", needs("nats-server"), async () => {
  await using model = await MockModel.start();
  await using group = await NodeGroup.start();
  const nodes = await group.addPair(...proxyFlags(model.url), ...FLAGS, "--cluster-forward", "yes");
  const proxies = await Promise.all(nodes.map(ProxyClient.of));
  for (const [loading, other] of [proxies, proxies.toReversed()]) {
    const old = await predict(other);
    assert.equal(await predict(loading), old);
    await loading.post(LOAD, "");
    assert.notEqual(await predict(other), old);
  }
});

Deno.test("setting llama.cpp's adapters again keeps the entries, unless that may change them", async () => {
  let scale = 0;
  let listStatus = 200;
  let isUndone = false;
  const address = { hostname: "127.0.0.1", port: 0, onListen(): void {} };
  await using llama = Deno.serve(address, async (request) => {
    if (request.headers.get("authorization") !== "Bearer a") {
      return Response.json({}, { status: 401 });
    }
    if (request.method === "GET") return Response.json([{ id: 0, scale }], { status: listStatus });
    const body = await request.json();
    if (request.url.endsWith("/lora-adapters") && !isUndone) scale = body[0].scale;
    return Response.json({ scale });
  });
  const flags = [...proxyFlags(`http://127.0.0.1:${llama.addr.port}`), ...FLAGS];
  await using server = await startServer({ workers: 2, flags });
  const proxy = await ProxyClient.of(server);
  const headers = { authorization: "Bearer a" };
  const hitsAfter = (...scales: number[]): Promise<boolean[]> =>
    Array.fromAsync(scales, async (each) => {
      await proxy.post("/lora-adapters", [{ id: 0, scale: each }], headers);
      const { cache, text } = await proxy.post("/v2/models/m/infer", {}, headers);
      assert.deepEqual(JSON.parse(text), { scale });
      return cache === "hit";
    });
  assert.deepEqual(await hitsAfter(1, 1, 1, 2, 2), [false, true, true, false, true]);
  for (const posted of [2, 0]) {
    scale = 0;
    assert.deepEqual(await hitsAfter(posted, posted), [false, true], "after a restart");
  }
  isUndone = true;
  assert.deepEqual(await hitsAfter(1), [false], "another client has undone the change");
  isUndone = false;
  assert.deepEqual(await hitsAfter(1, 1), [false, true]);
  await proxy.command("CONFIG", "SET", "proxy-ignore-header", "authorization");
  assert.deepEqual(await hitsAfter(1, 1), [false, true], "with a key that is not hashed");
  listStatus = 500;
  assert.deepEqual(await hitsAfter(1, 1), [false, false], "without a list");
});
