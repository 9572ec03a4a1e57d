// Requests that tell a gateway not to cache are treated as if they had the equivalent Cache-Control.
import assert from "node:assert/strict";
import { endpointFinder } from "../../../src/proxy/apis/endpoints.ts";
import { classify, fieldsOf } from "../../../src/proxy/apis/request_kind.ts";
import { AnswerKeys } from "../../../src/proxy/keys/answer_keys.ts";
import { CacheKeys } from "../../../src/proxy/keys/cache_key.ts";
import type { RequestPacer } from "../../../src/proxy/resources/request_pacer.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

type Way = readonly [fields: object, headers: Record<string, string>];

const CHAT: string = "/v1/chat/completions";
const REFRESHING: readonly Way[] = [
  [{}, { pragma: "no-cache" }],
  [{ cache: { "no-cache": true, "no-store": false } }, {}],
  [{ cache: { "s-maxage": 0 } }, {}],
  [{}, { "x-portkey-cache-force-refresh": "True" }],
  [{}, { "x-openrouter-cache-clear": "true" }],
];
const BYPASSING: readonly Way[] = [
  [{ cache: { "no-store": true } }, {}],
  [{}, { "helicone-cache-enabled": "false" }],
  [{}, { "x-openrouter-cache": "false" }],
  [{}, { "cf-aig-skip-cache": "true" }],
  [{}, { "cf-skip-cache": "true" }],
  [{}, { "x-use-cache": "false" }],
  [{ options: { use_cache: false } }, {}],
];

/** Returns the outcome in Cache-Status, and the weights that have computed the answer. */
async function ask(s: VersionSimulation, [fields, headers]: Way = [{}, {}]): Promise<string> {
  let status: string = "";
  s.onResponse = (received) => {
    status = received.get("cache-status")!;
  };
  const request: object = { ...s.requestFor("a"), ...fields };
  const outcome: string = await s.post(request, headers);
  return outcome.replace(/^\w+/, /; (?:fwd=)?(\w+)/.exec(status)![1]);
}

for (const path of [CHAT, "/v1/embeddings"]) {
  Deno.test(`a directive to refresh replaces the ordinary entry at ${path}`, async () => {
    for (const way of REFRESHING) {
      using s = new VersionSimulation(path);
      assert.equal(await ask(s), "miss 1");
      s.model.weights = 2;
      assert.deepEqual(
        [await ask(s, way), await ask(s)],
        ["request 2", "hit 2"],
        JSON.stringify(way),
      );
    }
  });

  Deno.test(`a directive to skip the cache neither reads nor stores at ${path}`, async () => {
    for (const way of BYPASSING) {
      using s = new VersionSimulation(path);
      assert.deepEqual([await ask(s, way), await ask(s)], ["request 1", "miss 1"]);
      assert.equal(await ask(s, way), "request 1");
    }
  });

  Deno.test(`Cache-Control wins over a directive, which is not in the key at ${path}`, async () => {
    using s = new VersionSimulation(path);
    await ask(s);
    for (const [fields, headers] of [...REFRESHING, ...BYPASSING]) {
      for (const value of ["max-age=60", "only-if-cached"]) {
        assert.equal(await ask(s, [fields, { ...headers, "cache-control": value }]), "hit 1");
      }
      assert.notEqual(await ask(s, [fields, { ...headers, "cache-control": "public" }]), "hit 1");
    }
  });

  Deno.test(`s-maxage limits the age of a hit at ${path}`, async () => {
    using s = new VersionSimulation(path);
    const way: Way = [{ cache: { "s-maxage": 5 } }, {}];
    assert.deepEqual([await ask(s), await ask(s, way)], ["miss 1", "hit 1"]);
    await s.wait(6);
    s.model.weights = 2;
    assert.match(await ask(s, way), /^(?:request|miss) 2$/);
  });
}

Deno.test("a directive that is turned off shares the entry, but other cache options do not", async () => {
  using s = new VersionSimulation(CHAT);
  await ask(s);
  assert.equal(await ask(s, [{ cache: { "no-cache": false, "s-maxage": null } }, {}]), "hit 1");
  assert.equal(await ask(s, [{}, { "x-portkey-cache-force-refresh": "false" }]), "hit 1");
  assert.equal(await ask(s, [{ cache: { "no-cache": false, "namespace": "a" } }, {}]), "miss 1");
  assert.equal(await ask(s, [{ cache: { namespace: "a" } }, {}]), "hit 1");
});

Deno.test("a directive that is kept in the key refreshes an entry of its own", async () => {
  const ways: Way[] = [REFRESHING[1], REFRESHING[3]];
  for (const [fields, headers] of ways) {
    const kept: string[] = ["--proxy-keep-in-key", "cache,x-portkey-cache-force-refresh"];
    using s = new VersionSimulation(CHAT, undefined, ...kept);
    assert.deepEqual([await ask(s, [fields, headers]), await ask(s)], ["request 1", "miss 1"]);
    assert.equal(await ask(s, [fields, { ...headers, "cache-control": "max-age=9" }]), "hit 1");
  }
});

Deno.test("the upstream gets the directives", async () => {
  using s = new VersionSimulation(CHAT);
  const requests = s.answerWith<{ cache: object }>(() => ({}));
  await ask(s, [{ cache: { "no-cache": true } }, {}]);
  assert.deepEqual(requests[0].cache, { "no-cache": true });
});

Deno.test("a directive counts beside the no-cache that Cohere's SDK sends with each stream", async () => {
  using s = new VersionSimulation("/v1/chat");
  s.answerWith(() => ({ text: "a", finish_reason: "COMPLETE" }));
  const post = (headers: object): Promise<string> =>
    ask(s, [{ stream: true }, { "cache-control": "no-cache", ...headers }]);
  assert.deepEqual([await post({}), await post({})], ["miss", "hit"]);
  assert.equal(await post({ "x-portkey-cache-force-refresh": "true" }), "request");
});

Deno.test("the keys of 0.11.0 are a request's current or former ones", async () => {
  const cases: [Way, isCurrent: boolean, released: string][] = [
    [[{}, { "helicone-cache-enabled": "true" }], true, "34b1392cef1f0811"],
    [[{ cache: { ttl: 5 } }, {}], true, "f888636bbe8d2786"],
    [[{ cache: { "no-cache": false }, prompt_cache_key: "a" }, {}], false, "7c4b77e4c5bd6499"],
    [
      [{ prompt_cache_key: "a" }, { "x-portkey-cache-force-refresh": "false" }],
      false,
      "7d32dce1aaae0d1a",
    ],
  ];
  for (const [[fields, headers], isCurrent, released] of cases) {
    const body: Uint8Array = new TextEncoder().encode(JSON.stringify({ model: "m", ...fields }));
    const parsed = { body, fields: fieldsOf(body) };
    const kind = classify(endpointFinder([], [])("POST", CHAT), parsed, () => true);
    const upstream = { method: "POST", url: CHAT, headers: Object.entries(headers) };
    const request = { ...kind, ...parsed, upstream };
    const keys = new AnswerKeys(new CacheKeys(() => ""), {} as RequestPacer, request);
    const key: string = isCurrent ? await keys.current : (await keys.allFormer())[0];
    assert.equal(key.slice(-16), released);
  }
});
