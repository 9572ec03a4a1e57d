// suite: long
// The entries that earlier releases of the model proxy stored still hit.
import assert from "node:assert/strict";
import { encodeEntry } from "../../../src/proxy/store/cache_entry.ts";
import { DECIMAL_REQUESTS } from "../../support/proxy/decimal_vectors.ts";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { embeddingAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  EMBEDDINGS,
  keyOf,
  ProxyClient,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import {
  FIFTH_REQUESTS,
  FIFTH_RUN_MS,
  FOURTH_FLAGS,
  FOURTH_REQUESTS,
  LABELLED_FRAME,
  RECORDED_HEADERS,
  RECORDED_REQUESTS,
  SECOND_FLAGS,
  SECOND_REQUESTS,
  THIRD_FLAGS,
  THIRD_RUN_MS,
  UNSAFE_REQUESTS,
} from "../../support/proxy/recorded_requests.ts";
import { startOnFixture } from "../../support/proxy/released_entries.ts";
import { outcomeOf, versionedRequest } from "../../support/proxy/versioned_model.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const HEADERS = { ...RECORDED_HEADERS, "cache-control": "only-if-cached" };

Deno.test("the entries of 1533e30 still hit", async () => {
  using data = new DataDirectory();
  await using server = await startOnFixture("1533e30", data);
  const proxy = await ProxyClient.of(server);
  for (const [i, [path, body]] of RECORDED_REQUESTS.entries()) {
    const { cache, text } = await proxy.post(path, body, HEADERS);
    assert.equal(cache, "hit", path);
    if (path !== EMBEDDINGS) assert.ok(text.includes(`wörd${i + 1}.2`), text);
    else {
      const { id, data } = JSON.parse(text);
      assert.deepEqual([typeof id, data], ["string", embeddingAnswer(body).data]);
    }
  }
});

for (const [commit, flags] of [["1d10fb2", SECOND_FLAGS], ["76a9a8f", THIRD_FLAGS]] as const) {
  Deno.test(`the entries of ${commit} still hit with the same bytes, except frames`, async () => {
    using data = new DataDirectory();
    using clock = new ServerClock();
    await using server = await startOnFixture(commit, data, flags, { clock });
    const proxy = await ProxyClient.of(server);
    const answers: string[] = JSON.parse(Deno.readTextFileSync(`${data.path}/answers.json`));
    for (const [i, [path, body]] of SECOND_REQUESTS.entries()) {
      const { cache, text } = await proxy.post(path, body, HEADERS);
      if ("dataframe_split" in body) assert.equal(cache, "detail=not-cached");
      else assert.deepEqual([cache, text], ["hit", answers[i]], `${path} ${JSON.stringify(body)}`);
    }
  });
}

Deno.test("the entries of 76a9a8f count their input and output tokens", async () => {
  using data = new DataDirectory();
  using clock = new ServerClock();
  await using server = await startOnFixture("76a9a8f", data, THIRD_FLAGS, { clock });
  const proxy = await ProxyClient.of(server);
  const counted = /^\/(?:v1\/(?:chat|messages|responses|embeddings)|api\/(?:chat|generate))/;
  for (const [path, body] of SECOND_REQUESTS.filter(([path]) => counted.test(path))) {
    await proxy.command("CONFIG", "RESETSTAT");
    for (const times of [1, 2]) {
      await proxy.post(path, body, HEADERS);
      const [all, input, output] = await Promise.all(
        ["", "input_", "output_"].map((kind) => proxy.metric(`mayfly_proxy_${kind}tokens_saved`)),
      );
      const expected = path === EMBEDDINGS ? [all, 0] : [10 * times, 3 * times];
      assert.ok(all > 0 && all === input + output, path);
      assert.deepEqual([input, output], expected, path);
    }
  }
});

Deno.test("a row that 76a9a8f stored without its label answers no request", async () => {
  using data = new DataDirectory();
  await using server = await startOnFixture("76a9a8f", data, THIRD_FLAGS);
  const proxy = await ProxyClient.of(server);
  for (const index of [undefined, [0], [905117], LABELLED_FRAME.dataframe_split.index]) {
    const frame = { dataframe_split: { ...LABELLED_FRAME.dataframe_split, index } };
    assert.equal((await proxy.post("/invocations", frame, HEADERS)).status, 504, `${index}`);
  }
});

Deno.test("the model versions and checks of 76a9a8f still apply", async () => {
  using data = new DataDirectory();
  using clock = new ServerClock();
  clock.advance(THIRD_RUN_MS);
  await using server = await startOnFixture("76a9a8f", data, THIRD_FLAGS, { clock });
  const proxy = await ProxyClient.of(server);
  await assertVersionsApply(proxy);
});

Deno.test("the entries and the file of versions of cce51f7 still apply, unless unsafe", async () => {
  using data = new DataDirectory();
  using clock = new ServerClock();
  await using server = await startOnFixture("cce51f7", data, FOURTH_FLAGS, { clock });
  const proxy = await ProxyClient.of(server);
  const answers = JSON.parse(Deno.readTextFileSync(`${data.path}/answers.json`));
  for (const [i, [path, body]] of FOURTH_REQUESTS.entries()) {
    const { cache, text } = await proxy.post(path, body, HEADERS);
    assert.deepEqual([cache, text], ["hit", answers[i]], `${path} ${JSON.stringify(body)}`);
  }
  for (const [path, body] of UNSAFE_REQUESTS) {
    assert.equal((await proxy.post(path, body, HEADERS)).cache, "detail=not-cached", path);
  }
  await assertVersionsApply(proxy);
  assert.doesNotMatch(server.output().stderr, /the proxy ignores/);
});

Deno.test("the entries and checks of b65f0be still apply, and a change stays noticed", async () => {
  using data = new DataDirectory();
  using clock = new ServerClock();
  clock.advance(FIFTH_RUN_MS);
  await using server = await startOnFixture("b65f0be", data, FOURTH_FLAGS, { clock });
  const proxy = await ProxyClient.of(server);
  const answers = JSON.parse(Deno.readTextFileSync(`${data.path}/answers.json`));
  for (const [i, [path, body]] of FIFTH_REQUESTS.entries()) {
    const { cache, text } = await proxy.post(path, body, HEADERS);
    assert.equal(cache === "hit" ? text : null, answers[i], `${path} ${JSON.stringify(body)}`);
  }
  const formerKeys = await proxy.command("KEYS", "*:checks") as string[];
  const digests = () => Promise.all(formerKeys.map((key) => proxy.command("DIGEST", key)));
  const before = await digests();
  const statusOf = async (model: string, letters: string) =>
    (await proxy.post(EMBEDDINGS, { model, input: [...letters] }, HEADERS)).status;
  assert.equal(await statusOf("steady", "abcd"), 200);
  assert.equal(await statusOf("noisy", "abcd"), 200);
  assert.equal(await statusOf("swapped", "a"), 200);
  assert.equal(await statusOf("swapped", "c"), 504);
  assert.deepEqual(await digests(), before, "nodes of that release still read them");
  await proxy.command("DEL", ...formerKeys);
  assert.equal(await statusOf("steady", "abcd"), 200);
});

for (const commit of ["a66d654", "215bb6a"]) {
  Deno.test(`the decimal vectors of ${commit} still hit with the same bytes`, async () => {
    using data = new DataDirectory();
    using clock = new ServerClock();
    await using server = await startOnFixture(commit, data, [], { clock });
    const proxy = await ProxyClient.of(server);
    const answers = JSON.parse(Deno.readTextFileSync(`${data.path}/answers.json`));
    for (const [i, [path, body]] of DECIMAL_REQUESTS.entries()) {
      const { cache, text } = await proxy.post(path, body, HEADERS);
      assert.deepEqual([cache, text], ["hit", answers[i]], path);
    }
  });
}

Deno.test("a fresh answer replaces an unsafe entry", async () => {
  const flags = ["--proxy-cache-rows", "/own rows=results", "--proxy-cache-path", "/own"];
  await using setup = await startProxy({ flags });
  const { model, proxy } = setup;
  model.behave = (call) => sendJson(call, { results: [{ index: 7 }] });
  const description = { storedAtMs: Date.now(), tokens: 0, modelMs: 0, model: "", headers: [] };
  const unsafe = encodeEntry({ description, body: new TextEncoder().encode('{"index":1}') });
  for (const request of [{ rows: ["a"] }, { text: "a" }]) {
    const first = await proxy.post("/own", request);
    await proxy.untilIdle();
    await proxy.command("SET", keyOf(first), unsafe);
    assert.equal((await proxy.post("/own", request)).text, first.text);
    await proxy.untilIdle();
    assert.equal((await proxy.post("/own", request)).cache, "hit");
  }
});

async function assertVersionsApply(proxy: ProxyClient): Promise<void> {
  const ask = async (path: string, input: string): Promise<string> => {
    const { cache, text } = await proxy.post(path, versionedRequest(input), HEADERS);
    return outcomeOf(cache, text);
  };
  for (const prefix of ["/declared", "/ollama", "/named"]) {
    assert.equal(await ask(prefix + CHAT, "a"), "hit 2", prefix);
    assert.equal(await ask(prefix + CHAT, "b"), "error", prefix);
  }
  assert.equal(await ask("/ollama/api/embed", "c"), "hit 2");
  assert.equal(await proxy.command("MODELVERSION", "1", "/declared"), "+OK");
  assert.equal(await ask(`/declared${CHAT}`, "b"), "hit 1");
}
