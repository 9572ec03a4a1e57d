// suite: long
// Follows the advice in the proxy's warnings. certificates_test.ts does so for TLS, and
// model_noise_test.ts for noisy models.
import assert from "node:assert/strict";
import { VERSIONS_KEY } from "../../../src/process/shared_versions.ts";
import { MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import { embeddingAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  NO_AUDITS,
  ProxyClient,
  proxyFlags,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test("a higher memory limit keeps the paused readers that were disconnected", async () => {
  const audio = new Uint8Array(8 * 2 ** 20);
  const run = async (limit: string): Promise<{ isAnyCut: boolean; log: string }> => {
    const flags = ["--memory-limit", limit, "--maxmemory", "128mb", "--proxy-cache-path", "/audio"];
    await using setup = await startProxy({ workers: 1, flags: [...flags, ...NO_AUDITS] });
    const { model, proxy, server } = setup;
    model.behave = ({ response }) =>
      response.writeHead(200, { "content-length": audio.length }).end(audio);
    const ids = Array.from({ length: 12 }, (_, id) => ({ id }));
    for (const id of ids) await (await proxy.open("/audio", id)).bytes();
    await proxy.untilIdle();
    const paused = await Array.fromAsync(ids, (id) => proxy.open("/audio", id));
    const cuts = await Array.fromAsync(paused, async (each) => (await received(each)).isCut);
    await server.stop();
    return { isAnyCut: cuts.includes(true), log: server.output().stderr };
  };
  const before = await run("256mb");
  assert.ok(before.isAnyCut);
  assert.match(before.log, /stopped reading.*: raise the memory limit$/m);
  const after = await run("2gb");
  assert.ok(!after.isAnyCut);
  assert.doesNotMatch(after.log, /stopped reading/);
});

Deno.test("removing a repeated /v1 from either side ends the 404", async () => {
  await using model = await MockModel.start();
  model.behave = (call) => call.url === CHAT ? model.answer(call) : sendJson(call, {}, 404);
  const flags = proxyFlags(`/with=${model.url}/v1,/without=${model.url}`);
  await using server = await startServer({ workers: 1, flags });
  const proxy = await ProxyClient.of(server);
  assert.equal((await proxy.post(`/with${CHAT}`, chat("a"))).status, 404);
  await server.untilLogged(/remove \/v1 from either --proxy or the client's base URL/);
  for (const path of [`/without${CHAT}`, "/with/chat/completions"]) {
    assert.equal((await proxy.post(path, chat("a"))).status, 200);
  }
});

Deno.test("the advised DELPREFIX removes the old outputs of only that model", async () => {
  await using setup = await startProxy({ flags: [...NO_AUDITS], workers: 1 });
  const { model, proxy, server } = setup;
  const embed = async (name: string, ...input: string[]): Promise<string> =>
    (await proxy.post(EMBEDDINGS, { model: name, input })).cache;
  await embed("org/e:8b", "a", "b");
  await embed("org/e", "a");
  model.behave = (call) => sendJson(call, embeddingAnswer({ ...call.json, dimensions: 3 }));
  await embed("org/e:8b", "a", "c");
  const advice = /remove the old outputs with (.*)/;
  await server.untilLogged(advice);
  await proxy.command(...advice.exec(server.output().stderr)![1].split(" "));
  model.calls = [];
  await embed("org/e:8b", "b", "d");
  assert.deepEqual(model.calls.map(({ json }) => json.input), [["b", "d"]]);
  assert.deepEqual([await embed("org/e:8b", "b"), await embed("org/e", "a")], ["hit", "hit"]);
});

Deno.test("a new version retires the answers that an invalid record has let hit again", async () => {
  using data = new DataDirectory();
  await using model = await MockModel.start();
  const options = {
    workers: 1,
    flags: [...proxyFlags(model.url), ...NO_AUDITS, ...data.flags("always")],
  };
  {
    await using server = await startServer(options);
    const proxy = await ProxyClient.of(server);
    await proxy.post(CHAT, chat("a"));
    await proxy.untilIdle();
    await proxy.command("MODELVERSION", "2");
    await proxy.command("DEL", VERSIONS_KEY);
  }
  await Deno.writeTextFile(`${data.path}/proxy-versions.json`, "[{}]");
  await using server = await startServer(options);
  const proxy = await ProxyClient.of(server);
  assert.equal((await proxy.post(CHAT, chat("a"))).cache, "hit");
  await server.untilLogged(/until you declare a new version with MODELVERSION/);
  await proxy.command("MODELVERSION", "3");
  assert.match((await proxy.post(CHAT, chat("a"))).cache, /^fwd=miss/);
});
