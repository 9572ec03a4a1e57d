// suite: long
// vLLM's roots across workers and nodes, and with the entries of earlier releases.
import assert from "node:assert/strict";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { CHAT, ProxyClient, proxyFlags } from "../../support/proxy/proxy_client.ts";
import { RECORDED_HEADERS, RECORDING_FLAGS } from "../../support/proxy/recorded_requests.ts";
import {
  outcomeOf,
  VersionedModel,
  versionedRequest,
  VLLM_FINGERPRINT,
} from "../../support/proxy/versioned_model.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";

const KEY = "Bearer key";

class MockVllm implements AsyncDisposable {
  readonly model: VersionedModel = new VersionedModel();
  readonly paths: Set<string> = new Set();
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  constructor() {
    this.model.fingerprint = () => VLLM_FINGERPRINT;
    this.model.password = KEY;
    this.#server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      async (request) => {
        const path = new URL(request.url).pathname;
        const key = request.headers.get("authorization");
        const [status, json] = this.model.respond(path, await request.text(), key);
        this.paths.add(path);
        return Response.json(json, { status });
      },
    );
  }

  get url(): string {
    return `http://127.0.0.1:${this.#server.addr.port}`;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }
}

/** Uses a new connection, which may reach any worker. */
async function ask(proxy: ProxyClient, input: string): Promise<string> {
  const headers = { ...RECORDED_HEADERS, authorization: KEY, connection: "close" };
  const { cache, text } = await proxy.post(CHAT, versionedRequest(input), headers);
  // The root has changed between this request's lookup and its call, so it counts for neither.
  if (cache === "fwd=miss; detail=version") return await ask(proxy, input);
  return outcomeOf(cache, text);
}

/** Repeats a request until it has these weights. Returns that outcome. */
function untilWeights(proxy: ProxyClient, input: string, weights: number): Promise<string> {
  return until(`the answer has the weights ${weights}`, async () => {
    const outcome = await ask(proxy, input);
    return outcome.endsWith(`${weights}`) ? outcome : undefined;
  });
}

/** Waits for the poll that confirms the root of the answers so far. */
async function untilConfirmed(proxy: ProxyClient): Promise<void> {
  const nowMs = Date.now();
  await until("a later poll is saved", async () => {
    await ask(proxy, `${Math.random()}`);
    const text = `${await proxy.command("GET", "proxy-versions")}`;
    return Number(/"listedAtMs":(\d+)/.exec(text)?.[1]) > nowMs;
  });
}

// Each release has stored its answer to "a". 0.8.0 did not follow roots, and 0.10.0 has saved one.
for (const commit of ["a66d654", "215bb6a"]) {
  Deno.test(`an upgrade from ${commit} and kill -9 lose no entry and no root`, async () => {
    await using vllm = new MockVllm();
    using data = new DataDirectory();
    copyFixture(`proxy-${commit}-vllm`, data.path);
    const run = async (use: (proxy: ProxyClient) => Promise<void>): Promise<void> => {
      const flags = [...RECORDING_FLAGS, "--proxy-port", "0", ...data.flags("always")];
      // The upstream's port is part of each key. As its forward proxy, the mock can take any port.
      const env = { HTTP_PROXY: vllm.url, NO_PROXY: "" };
      await using server = await startServer({ workers: 2, flags, env });
      await use(await ProxyClient.of(server));
      assert.doesNotMatch(server.output().stderr, /WARNING.* proxy /);
      await server.kill();
    };
    await run(async (proxy) => {
      assert.deepEqual([await ask(proxy, "b"), await ask(proxy, "a")], ["miss 1", "hit 1"]);
      await untilConfirmed(proxy);
      vllm.model.weights = 2;
      assert.equal(await untilWeights(proxy, "a", 2), "miss 2");
      for (let i = 0; i < 10; i++) assert.equal(await ask(proxy, "a"), "hit 2");
      assert.ok(await proxy.metric("mayfly_proxy_route_model_change_time_seconds") > 0);
    });
    await run(async (proxy) => {
      assert.deepEqual([await ask(proxy, "a"), await ask(proxy, "c")], ["hit 2", "miss 2"]);
      vllm.model.weights = 1;
      assert.equal(await untilWeights(proxy, "a", 1), "hit 1");
      assert.deepEqual([await ask(proxy, "b"), await ask(proxy, "c")], ["hit 1", "miss 1"]);
    });
    assert.ok(!vllm.paths.has("/api/tags"));
  });
}

Deno.test("a primary passes the roots on to the other nodes", needs("nats-server"), async () => {
  await using vllm = new MockVllm();
  await using group = await NodeGroup.start();
  const flags = [...proxyFlags(vllm.url), "--cluster-forward", "yes"];
  const primary = await ProxyClient.of(await group.primary([await group.add(...flags)]));
  const first = await ProxyClient.of(await group.add(...flags));
  const second = await ProxyClient.of(await group.add(...flags));
  assert.deepEqual([await ask(first, "a"), await ask(primary, "a")], ["miss 1", "hit 1"]);
  await untilConfirmed(first);
  vllm.model.weights = 2;
  // This node has had no fresh answer, so it knows of vLLM only from the records.
  assert.equal(await untilWeights(second, "a", 2), "miss 2");
  assert.equal(await untilWeights(first, "a", 2), "hit 2");
  await group.stop(primary.server);
  await group.primary();
  vllm.model.weights = 1;
  assert.equal(await untilWeights(first, "a", 1), "hit 1");
  assert.ok(!vllm.paths.has("/api/tags"));
});
