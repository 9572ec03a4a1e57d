// The fields and IDs that the proxy's keys leave out, and those that they must keep.
import assert from "node:assert/strict";
import { answerKeysOf } from "../../support/proxy/answer_keys.ts";
import fc from "../../support/seeded_fast_check.ts";
import { cacheRows, ignoredFields } from "../../../src/config/proxy_settings.ts";
import { endpointFinder } from "../../../src/proxy/apis/endpoints.ts";
import { classify, fieldsOf, spanAt } from "../../../src/proxy/apis/request_kind.ts";
import { partialBody } from "../../../src/proxy/batches/batch_request.ts";
import { parseJson } from "../../../src/proxy/messages/json_spans.ts";
import { CacheKeys } from "../../../src/proxy/keys/cache_key.ts";
import { formerKeysOf } from "../../../src/proxy/keys/former_keys.ts";
import { CACHED_TURNS } from "../../support/proxy/tool_turns.ts";

const CHAT = "/v1/chat/completions";
const find = endpointFinder(
  ["/own"],
  cacheRows.parse("/rows frame.data|data|rows=out /models/*:predict rows=out")!,
);

interface Options {
  readonly ignored?: string[];
  readonly kept?: string[];
  readonly headers?: Record<string, string>;
  readonly version?: { salt: string; namedSalts: string[] };
}

/** Returns a classified request, with the keys of its answer or its first input. */
function keyed(url: string, json: object, options: Options = {}) {
  const { ignored = [], kept = [], headers = {}, version } = options;
  const body = new TextEncoder().encode(JSON.stringify(json)),
    parsed = { body, fields: fieldsOf(body) };
  const upstream = { method: "POST", url, headers: Object.entries(headers) };
  const request = {
    ...classify(find("POST", url), parsed, () => true),
    ...parsed,
    upstream,
    ...version && { version },
  };
  const keys = new CacheKeys(() => "", { proxyIgnoredFields: ignored, proxyKeptNames: kept });
  const { api: { list }, inputs } = request;
  if (!list || !inputs) {
    return {
      request,
      ...answerKeysOf(keys, request),
    };
  }
  const span = spanAt(request, list.inputs)!;
  const former = formerKeysOf(keys, request, span).map((keyOf) => keyOf(inputs[0]));
  return { request, key: keys.ofInputs(request, span, list.outputs)(inputs[0]), former };
}

function shares(path: string, a: object, b: object, options?: Options): boolean {
  return keyed(path, a, options).key === keyed(path, b, options).key;
}

function turns(calls: string[], results: string[], content: unknown = "banana"): object {
  const tool_calls = calls.map((id) => ({ id, function: { name: "f", arguments: content } }));
  return { messages: [{ tool_calls }, ...results.map((tool_call_id) => ({ tool_call_id }))] };
}

Deno.test("a key numbers tool calls by first appearance", () => {
  for (const path of [CHAT, "/api/chat"]) {
    assert.ok(shares(path, turns(["a"], []), turns(["call_long"], [])));
    assert.ok(shares(path, turns(["a", "b"], ["b", "a"]), turns(["y", "x"], ["x", "y"])));
    assert.ok(!shares(path, turns(["a", "b"], ["b", "a"]), turns(["a", "b"], ["a", "b"])));
    assert.ok(!shares(path, turns(["a", "a"], []), turns(["a", "b"], [])));
  }
  const anthropic = (id: string) => ({
    messages: [{ content: [{ id, input: {} }, { tool_use_id: id }] }],
  });
  assert.ok(shares("/v1/messages", anthropic("a"), anthropic("b")));
});

Deno.test("a key keeps an ID on which the answer may depend", () => {
  for (const mention of ["see x1", "see\nx1", "out_x1.txt", { id: "x1" }, { tool_call_id: "x1" }]) {
    assert.ok(!shares(CHAT, turns(["x1", "x2"], [], mention), turns(["x2", "x1"], [], mention)));
  }
  assert.ok(!shares(CHAT, turns([], ["a"]), turns([], ["b"])));
  assert.ok(!shares(CHAT, turns(["a".repeat(200)], []), turns(["b".repeat(200)], [])));
  const file = (id: string) => ({
    messages: [{ tool_calls: [], content: [{ type: "file", id }] }],
  });
  assert.ok(!shares(CHAT, file("a"), file("b")));
  for (const path of ["/v2/chat", "/own"]) {
    assert.ok(!shares(path, turns(["a"], []), turns(["b"], [])));
  }
});

Deno.test("a key numbers tool calls in every API, with the same guards", () => {
  for (const [path, turn] of Object.entries(CACHED_TURNS)) {
    const withNote = (id: string) => ({ ...turn(id, id), note: "see x1" });
    assert.ok(shares(path, turn("x1", "x1"), turn("x22", "x22")), path);
    assert.ok(!shares(path, turn("x1", "x1"), turn("x1", "x2")), path);
    assert.ok(!shares(path, turn("x1", "x2"), turn("x1", "x3")), path);
    assert.ok(!shares(path, withNote("x1"), withNote("x2")), path);
    assert.ok(!shares(path, turn("x1", "x1"), turn("x2", "x2"), { kept: ["tool_call_id"] }), path);
  }
});

Deno.test("a key keeps references to items, and signatures", () => {
  const item = (id: string) => ({ input: [{ type: "function_call", id, call_id: "x1" }] });
  assert.ok(!shares("/v1/responses", item("fc_1"), item("fc_2")));
  const signed = (thoughtSignature: string) => ({
    contents: [{ parts: [{ functionCall: { id: "x1" }, thoughtSignature }] }],
  });
  assert.ok(!shares("/m:generateContent", signed("a"), signed("b")));
});

Deno.test("the keys that 76a9a8f gave tool calls are still read, under any model version", () => {
  const fixture = new URL("../../fixtures/proxy-76a9a8f-call-keys.json", import.meta.url);
  const released = JSON.parse(Deno.readTextFileSync(fixture));
  for (const [path, turn] of Object.entries(CACHED_TURNS)) {
    const body = { ...turn("x1", "x1"), prompt_cache_key: "k" };
    const finds = (salt: string, ...namedSalts: string[]) =>
      keyed(path, body, { version: { salt, namedSalts } }).former.includes(
        released[path].versioned,
      );
    assert.ok(keyed(path, body).former.includes(released[path].plain), path);
    assert.deepEqual([finds(" 7", " a"), finds(" 7", " b", " a")], [true, true], path);
    assert.deepEqual([finds(" 8", " a"), finds(" 7", " b")], [false, false], path);
  }
});

Deno.test("a key ignores prompt_cache_key, and a keep_alive that is valid and not zero", () => {
  const body = { prompt: "a", input: "a", rows: [1] };
  for (const path of ["/api/generate", "/api/embed"]) {
    for (const keep_alive of [300, -1, 0.5, "5m", "-1s", "0h30m", null]) {
      assert.ok(shares(path, { keep_alive, ...body }, body), `${keep_alive}`);
    }
    for (const keep_alive of [0, 1e-12, "0", "0s", "-0m", "0.0h0s", "0.1ns", "5", "soon", true]) {
      assert.ok(!shares(path, { keep_alive, ...body }, body), `${keep_alive}`);
    }
  }
  const more = { ...body, prompt_cache_key: "k" };
  assert.deepEqual([CHAT, "/own", "/rows"].map((path) => shares(path, more, body)), [
    true,
    false,
    false,
  ]);
  assert.deepEqual([body, more].map((each) => keyed(CHAT, each).former.length), [1, 2]);
  assert.deepEqual(keyed("/api/embed", body).former, []);
});

Deno.test("a request with ignored fields has the key of one without them", () => {
  const name = fc.constantFrom("a", "b", "c"), leaf = fc.dictionary(name, fc.nat(2));
  const bodies = fc.dictionary(name, fc.oneof(fc.nat(2), leaf, fc.array(leaf, { maxLength: 3 })));
  const paths = fc.array(fc.array(name, { minLength: 1, maxLength: 2 }), { maxLength: 4 });
  fc.assert(
    fc.property(bodies, paths, fc.constantFrom(CHAT, "/own"), (body, all, path) => {
      const rest = JSON.parse(JSON.stringify(body)), ignored = all.map((names) => names.join("."));
      for (const [outer, inner] of all) {
        if (inner === undefined) delete rest[outer];
        else for (const each of [rest[outer]].flat()) delete Object(each)[inner];
      }
      assert.equal(keyed(path, body, { ignored }).key, keyed(path, rest).key);
    }),
    { numRuns: 300 },
  );
  assert.deepEqual(ignoredFields.parse("$.user a[*].b,c.*.d"), ["user", "a.b", "c.d"]);
  for (const text of ["model", "messages", "a..b", "a[0].b", "a.0.b", "a.*"]) {
    assert.equal(ignoredFields.parse(text), undefined, text);
  }
});

Deno.test("a kept name is part of every version of a key", () => {
  const cases = [["baggage", "baggage"], ["awsalb", "cookie"], ["cookie", "cookie"]];
  for (const [name, header] of cases) {
    const [a, b] = [1, 2].map((n) =>
      keyed(CHAT, {}, { kept: [name], headers: { [header]: `AWSALB=${n}` } })
    );
    assert.equal(new Set([a.key, ...a.former, b.key, ...b.former]).size, 4, name);
  }
  assert.ok(!shares(CHAT, { prompt_cache_key: "k" }, {}, { kept: ["prompt_cache_key"] }));
  assert.ok(!shares(CHAT, turns(["a"], []), turns(["b"], []), { kept: ["tool_call_id"] }));
});

Deno.test("a frame's index is cut with its rows, and only 0 to n - 1 leaves the key", () => {
  const data = [[1], [2], [3]];
  for (const index of [[7, 8, 9], [0, 1, 2]]) {
    for (const frame of [{ index, data }, { data, index }]) {
      assert.equal(shares("/rows", { frame }, { frame: { data } }), index[0] === 0);
      const sent = parseJson(partialBody(keyed("/rows", { frame }).request, [0, 2]));
      assert.deepEqual(sent, { frame: { index: [index[0], index[2]], data: [[1], [3]] } });
    }
  }
  for (const wrap of [(frame: object) => ({ frame }), (frame: object) => frame]) {
    const labelled = (...index: unknown[]) => wrap({ index, data: index.map(() => [1]) });
    for (const [one, other] of [["2026-01-01", "2026-01-02"], [1.7e12, 1.8e12], [480213, 7]]) {
      assert.ok(shares("/rows", labelled(one), labelled(one, other)));
      assert.ok(!shares("/rows", labelled(one), labelled(other)));
    }
    for (const index of [[0, 2], [0, 0], [1, 0], ["0", "1"]]) {
      assert.ok(!shares("/rows", labelled(0, 1), labelled(...index)), `${index}`);
    }
  }
  const [one, other] = [7, 8].map((label) => ({ frame: { index: [label], data: [[1]] } }));
  assert.ok(shares("/rows", one, other, { ignored: ["frame.index"] }));
  assert.equal(keyed("/rows", { index: "products", data }).request.bypass, null);
});

Deno.test("a rule for a model's rows covers its versions, which share no entry", () => {
  const keys = ["", "/versions/1", "/versions/2", "/labels/a"].map((version) =>
    keyed(`/v1/models/m${version}:predict`, { rows: [1] }).key
  );
  assert.equal(new Set(keys.filter((key) => key.startsWith("proxy:m:"))).size, 4);
});

Deno.test("only tools and fields that act on the server are stateful", () => {
  const bypass = (fields: object, path = CHAT) =>
    keyed(path, { messages: [{}], ...fields }).request.bypass;
  const types = `bash_20250124 text_editor_20250728 computer_20250124 memory_20250818 local_shell
    computer_use_preview apply_patch namespace tool_search tool_search_tool_bm25_20251119`;
  for (const type of types.split(/\s+/)) assert.equal(bypass({ tools: [{ type }] }), null, type);
  assert.equal(
    bypass({ plugins: [], tools: [{ type: "shell", environment: { type: "local" } }] }),
    null,
  );
  const stateful = [
    bypass({ tools: [{ type: "shell", environment: { type: "container_auto" } }] }),
    bypass({ tools: [{ type: "bash_code_execution" }] }),
    bypass({ plugins: [{ id: "web" }] }),
    bypass({ data_sources: [{}] }),
    bypass({ conversation_id: "c" }, "/v1/chat"),
    bypass({ connectors: [{}] }, "/v1/chat"),
    bypass({ toolConfig: { tools: [{ systemTool: {} }] } }, "/model/m/converse"),
  ];
  assert.deepEqual(stateful, stateful.map(() => "stateful"));
  assert.equal(keyed("/model/m-v1%3A0/converse", { messages: [{}] }).request.model, "m-v1:0");
});
