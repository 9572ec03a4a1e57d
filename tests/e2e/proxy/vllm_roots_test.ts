// suite: long
// vLLM's roots across workers and nodes, and beside release 0.8.0, which does not follow them.
import assert from "node:assert/strict";
import { needs, needsAll } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { CHAT, ProxyClient, proxyFlags } from "../../support/proxy/proxy_client.ts";
import {
  outcomeOf,
  VersionedModel,
  versionedRequest,
  VLLM_FINGERPRINT,
} from "../../support/proxy/versioned_model.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";
import { extractCommit, needsCommit } from "../../support/servers/released_source.ts";
import { startServer } from "../../support/servers/server.ts";

const RELEASE_0_8_0 = "a66d654";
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

  get flags(): string[] {
    return proxyFlags(`http://127.0.0.1:${this.#server.addr.port}/v1`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }
}

/** Uses a new connection, which may reach any worker. */
async function ask(proxy: ProxyClient, input: string): Promise<string> {
  const headers = { authorization: KEY, connection: "close" };
  const { cache, text } = await proxy.post(CHAT.slice(3), versionedRequest(input), headers);
  return outcomeOf(cache, text);
}

/** Repeats a request until it has these weights. Returns that outcome. */
function untilWeights(proxy: ProxyClient, input: string, weights: number): Promise<string> {
  return until(`the answer has the weights ${weights}`, async () => {
    const outcome = await ask(proxy, input);
    return outcome.endsWith(`${weights}`) && outcome;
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

Deno.test(
  "an upgrade, kill -9 and a rollback lose no entry and no root",
  needsCommit(RELEASE_0_8_0),
  async () => {
    await using vllm = new MockVllm();
    using data = new DataDirectory();
    using source = new DataDirectory();
    const released = extractCommit(RELEASE_0_8_0, source.path);
    const run = async (
      mainPath: string | null,
      use: (proxy: ProxyClient) => Promise<void>,
    ): Promise<void> => {
      const flags = [...vllm.flags, ...data.flags("always")];
      await using server = await startServer({ workers: 2, flags, ...mainPath && { mainPath } });
      await use(await ProxyClient.of(server));
      assert.doesNotMatch(server.output().stderr, /WARNING.* proxy /);
      await server.kill();
    };
    await run(released, async (proxy) => assert.equal(await ask(proxy, "a"), "miss 1"));
    await run(null, async (proxy) => {
      assert.deepEqual([await ask(proxy, "b"), await ask(proxy, "a")], ["miss 1", "hit 1"]);
      await untilConfirmed(proxy);
      vllm.model.weights = 2;
      assert.equal(await untilWeights(proxy, "a", 2), "miss 2");
      for (let i = 0; i < 10; i++) assert.equal(await ask(proxy, "a"), "hit 2");
      assert.ok(await proxy.metric("mayfly_proxy_route_model_change_time_seconds") > 0);
    });
    await run(released, async (proxy) => {
      assert.deepEqual([await ask(proxy, "b"), await ask(proxy, "c")], ["hit 1", "miss 2"]);
    });
    await run(null, async (proxy) => {
      assert.equal(await ask(proxy, "a"), "hit 2");
      vllm.model.weights = 1;
      assert.equal(await untilWeights(proxy, "a", 1), "hit 1");
      assert.deepEqual([await ask(proxy, "b"), await ask(proxy, "c")], ["hit 1", "miss 1"]);
    });
    assert.ok(!vllm.paths.has("/api/tags"));
  },
);

Deno.test(
  "a primary of 0.8.0 passes the roots on, and does not take them for Ollama's",
  needsAll(needs("nats-server"), needsCommit(RELEASE_0_8_0)),
  async () => {
    await using vllm = new MockVllm();
    await using group = await NodeGroup.start();
    const flags = [...vllm.flags, "--cluster-forward", "yes"];
    group.mainPath = extractCommit(RELEASE_0_8_0, group.nats.directory);
    const released = await ProxyClient.of(await group.primary([await group.add(...flags)]));
    group.mainPath = null;
    const first = await ProxyClient.of(await group.add(...flags));
    const second = await ProxyClient.of(await group.add(...flags));
    assert.deepEqual([await ask(first, "a"), await ask(released, "a")], ["miss 1", "hit 1"]);
    await untilConfirmed(first);
    vllm.model.weights = 2;
    // This node has had no fresh answer, so it knows of vLLM only from the records.
    assert.equal(await untilWeights(second, "a", 2), "miss 2");
    assert.equal(await untilWeights(first, "a", 2), "hit 2");
    assert.deepEqual([await ask(released, "b"), await ask(released, "b")], ["miss 2", "hit 2"]);
    await group.stop(released.server);
    await group.primary();
    vllm.model.weights = 1;
    assert.equal(await untilWeights(first, "a", 1), "hit 1");
    assert.equal(await ask(first, "b"), "miss 1");
    assert.ok(!vllm.paths.has("/api/tags"));
  },
);
