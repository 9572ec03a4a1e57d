// The files of recordings, the matching of requests, and the explanation of misses.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import {
  formatRecording,
  parseRecording,
  type Recording,
} from "../../../src/proxy/recordings/recording_file.ts";
import {
  firstDifference,
  nearest,
  sketchOf,
} from "../../../src/proxy/recordings/request_difference.ts";
import {
  type MatchedRequest,
  RequestMatcher,
} from "../../../src/proxy/recordings/request_matcher.ts";
import { CACHED_TURNS, RECORDED_TURNS } from "../../support/proxy/tool_turns.ts";
import fc from "../../support/seeded_fast_check.ts";

const CHAT = "/v1/chat/completions";
const matcher = new RequestMatcher({
  proxyCachePaths: ["/columns"],
  proxyRowRules: [],
  proxyIgnoredFields: ["run", "metadata.at"],
  proxyIgnoredHeaders: ["openai-beta"],
  proxyKeptNames: [],
  proxyRecordedHeaders: ["x-tenant", "baggage"],
});

/** Also checks that the written request has the same key, on which the scan of a folder relies. */
function match(body: unknown, url = CHAT, headers: Record<string, string> = {}): MatchedRequest {
  const bytes = body instanceof Uint8Array
    ? body
    : Buffer.from(typeof body === "string" ? body : JSON.stringify(body));
  const matched = matcher.match({ method: "POST", url, headers: Object.entries(headers) }, bytes);
  const again = matcher.match(matched.written, matched.written.text);
  assert.deepEqual(again.compared, matched.compared);
  return matched;
}

function form(boundary: string, ...parts: [name: string, latin1: string][]): MatchedRequest {
  const texts = parts.map(([name, value]) =>
    `--${boundary}\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`
  );
  return match(Buffer.from(`${texts.join("")}--${boundary}--\r\n`, "latin1"), "/v1/files", {
    "content-type": `multipart/form-data; boundary="${boundary}"`,
  });
}

function recording(body: Uint8Array, type = "application/json"): Recording {
  return {
    sequence: 2,
    replaces: 3,
    digests: ["", "0a"],
    request: match(body).written,
    response: { status: 200, headers: [["content-type", type]], body: new Uint8Array(body) },
  };
}

const FRAGMENTS = [
  ...'{}[],:" \n\\1&=é\ufeff',
  '"a":',
  '"api_key":',
  '"run":',
  '"\\u00e9"',
  "--b\r\n",
  "\r\n--b--",
];
const BODIES = fc.oneof(
  fc.uint8Array(),
  fc.oneof(
    fc.json({ stringUnit: "binary" }),
    fc.string({ unit: fc.constantFrom(...FRAGMENTS), maxLength: 16 }).chain((text) =>
      fc.constantFrom(text, `{${text}}`, `{"input":[${text}]}`, `[[${text}]]`)
    ),
  ).map((text) => Buffer.from(text)),
);
const TYPES = fc.constantFrom(
  "application/json",
  "multipart/form-data; boundary=b",
  "application/x-www-form-urlencoded",
);

Deno.test("any body survives its file, and can be compared with any other", () => {
  fc.assert(
    fc.property(BODIES, BODIES, TYPES, (body, other, type) => {
      const given = recording(body, type),
        { compared } = match(other, CHAT, { "content-type": type });
      assert.deepEqual(parseRecording(Buffer.from(formatRecording(given))), given);
      assert.notEqual(nearest(compared, [{ sketch: sketchOf(given.request) }]), null);
      assert.match(
        firstDifference(compared, given.request),
        /^at \$|^in its body$|^in the header content-type$/,
      );
    }),
    { numRuns: 500 },
  );
});

Deno.test("parseRecording() says what is wrong with a file", () => {
  const good = formatRecording(recording(Uint8Array.of(255)));
  const cases: [string, RegExp][] = [
    ["", /empty/],
    ["{}", /not a mayfly recording/],
    ["version https://git-lfs.example/spec/v1", /LFS/],
    [good.slice(0, 99), /not valid JSON/],
    [good.replace('"version": 2', '"version": 3'), /version 3 needs a newer/],
    [good.replace('"0a"', "10"), /digests/],
    [good.replace(": 200", ": 99"), /response.status/],
    [good.replace("/w==", "?"), /response.base64/],
    [good.replace("application/", "\\r\\n"), /response.headers/],
  ];
  for (const [text, message] of cases) {
    assert.throws(() => parseRecording(Buffer.from(text)), message);
  }
  fc.assert(fc.property(fc.nat(good.length - 1), fc.nat(255), (at, byte) => {
    try {
      const { response } = parseRecording(Buffer.from(good).fill(byte, at, at + 1));
      assert.equal(new Response(null, response).status, response.status);
    } catch (error) {
      assert.match(`${error}`, /^Error: its? /);
    }
  }));
});

Deno.test("matching ignores spelling, boundaries and what the cache's keys ignore", () => {
  const call = (id: string) => ({
    messages: [{ tool_calls: [{ id, function: {} }] }, { tool_call_id: id }],
  });
  const pairs = [
    [
      match('{"b":1,"input":[{"c":"é/"},NaN]}'),
      match(' {"input": [ {"c" :\n"\\u00e9\\/"}, NaN], "b": 1}'),
    ],
    [
      match({ metadata: {} }),
      match({ run: 1, metadata: { at: 2 }, prompt_cache_key: "a", keep_alive: 5 }),
    ],
    [match(call("call_a")), match({ ...call("call_b"), run: "call_b" })],
    [
      match({}),
      match({}, `${CHAT}?run=1`, { "user-agent": "a/2", "openai-beta": "b", accept: "*/*" }),
    ],
    [form("one", ["a", "\xff"], ["a", "b"]), form("two", ["a", "\xff"], ["run", "1"], ["a", "b"])],
  ];
  for (const [a, b] of pairs) assert.deepEqual([a.compared, a.key], [b.compared, b.key]);
});

Deno.test("matching numbers tool calls on every route, and ignores the names of Vercel's batches", () => {
  for (const [path, turn] of Object.entries({ ...CACHED_TURNS, ...RECORDED_TURNS })) {
    const first = match(turn("x1", "x1"), path);
    const second = match(turn("x2", "x2"), path);
    assert.equal(first.key, second.key, path);
    assert.notEqual(first.exactKey, second.exactKey, path);
    assert.notEqual(first.key, match(turn("x1", "x2"), path).key, path);
  }
  const batch = (id: string) => match({ batch: { displayName: `ai-sdk-batch-${id}` } }, "/b").key;
  assert.equal(batch("a".repeat(16)), batch("B".repeat(16)));
  assert.notEqual(batch("monday"), batch("tuesday"));
});

Deno.test("a request names state by a reference, but not by a prompt or an empty value", () => {
  const stateful = [
    { conversation: "conv_1" },
    { conversation: { id: "conv_1" } },
    { conversation_id: 7 },
    { thread: { type: "create" } },
    { container: "container_1" },
    { background: true },
    { tools: [{ type: "code_interpreter", container: "cntr_1" }] },
    { tools: [{ type: "shell", environment: { container_id: "cntr_1" } }] },
  ];
  const stateless = [
    { conversation: [{ role: "user" }], conversation_id: "", thread: null, background: false },
    { background: "transparent" },
    { tools: [{ type: "code_interpreter", container: { type: "auto" } }] },
    { previous_response_id: "resp_1", store: true, metadata: { thread: "a" } },
  ];
  for (const body of stateful) assert.ok(match(body).namesState, JSON.stringify(body));
  for (const body of stateless) assert.ok(!match(body).namesState, JSON.stringify(body));
});

Deno.test("every other difference counts, and is named", () => {
  const cases: [(value: string) => MatchedRequest, string][] = [
    [(v) => match(`{"seed":1234567890123456789${v}}`), "at $.seed"],
    [(v) => match({ prompt: `é\n${" ".repeat(+v)}a` }), "at $.prompt (from character 4)"],
    [(v) => match({ input: Array(+v).fill(0) }), "at $.input[1] (only in the recording)"],
    [(v) => match({ [`a ${v}`]: 0 }), 'at $["a 1"] (only in the request)'],
    [(v) => match({ instances: [{ api_key: +v }] }), "at $.instances[0].api_key"],
    [
      (v) => match({ tools: [{ properties: { password: +v } }] }),
      "at $.tools[0].properties.password",
    ],
    [(v) => match({ tools: [{ filters: { key: +v } }] }), "at $.tools[0].filters.key"],
    [(v) => match({ prior_authorization: +v }), "at $.prior_authorization"],
    [(v) => match({ token: +v }), "at $.token"],
    [
      (v) => match(v === "1" ? '{"input":[1 2]}' : '{"input":[12]}'),
      "at $.input[0] (only in the recording)",
    ],
    [
      (v) => match(v === "1" ? { a: 1, b: 2 } : { b: 2, a: 1 }, "/columns"),
      "at $ (in the order of its fields)",
    ],
    [(v) => match(Uint8Array.of(255, +v)), "in its body"],
    [(v) => form("b", ["a", v], ["a", "c"]), "at $"],
    [(v) => match({}, `/${v}`), "in its path"],
    [(v) => match({}, `/?pageToken=${v}`), "in the query parameter pageToken"],
    [(v) => match({}, CHAT, { "x-tenant": v }), "in the header x-tenant"],
    [(v) => match({}, CHAT, { "anthropic-beta": v }), "in the header anthropic-beta"],
  ];
  for (const [request, difference] of cases) {
    assert.notEqual(request("1").key, request("2").key, difference);
    assert.equal(firstDifference(request("1").compared, request("2").compared), difference);
  }
});

Deno.test("credentials are neither written nor matched", () => {
  const tools = (
    s: string,
  ) => [{
    type: "mcp",
    authorization: s,
    headers: { a: s },
    server_url: `https://u:${s}@h/?token=${s}`,
  }];
  const requests: ((secret: string) => MatchedRequest)[] = [
    (s) => match({}, `/?key=${s}&a=1&Api%2DKey=${s}&X-Amz-Signature=${s}&code=${s.repeat(8)}`),
    (s) => match({}, CHAT, { cookie: s, "x-invented": s }),
    (s) => match({ session: { tools: tools(s) }, api_key: s, aws_secret_access_key: s }),
    (s) => match({ requests: [{ params: { mcp_servers: [{ authorization_token: s }] } }] }),
    (s) => match({ dataSources: [{ parameters: { key: s, authentication: { a: s } } }] }),
    (s) => match({ connectors: [{ user_access_token: s }] }),
    (s) => match(`{"a":1,"a":2,"api\\u005fkey":"${s}"}`),
    (s) => match(`{"api_key": "${s}", "truncated`),
    (s) =>
      match(`a=1&client_secret=${s}`, "/", { "content-type": "application/x-www-form-urlencoded" }),
    (s) =>
      form("b", ["api_key", s], ["file", `{}\n${JSON.stringify({ body: { tools: tools(s) } })}\n`]),
  ];
  for (const request of requests) {
    assert.deepEqual(request("first").written, request("other").written);
  }
  assert.deepEqual(matcher.answerHeaders(match({}), [["location", "/a?sig=b"]]), [[
    "location",
    "/a",
  ]]);
});

Deno.test("a field that may be a credential is masked, but still tells requests apart", () => {
  const requests: ((secret: string) => MatchedRequest)[] = [
    (token) => match({ token }),
    (s) => match({ prompt: `password: ${s}` }),
    (s) => form("b", ["passwd", s]),
    (token) => form("b", ["file", `{}\n${JSON.stringify({ body: { token } })}\n`]),
  ];
  for (const request of requests) {
    const [a, b] = ["fake1pw", "fake2pw"].map(request);
    assert.deepEqual(a.written, b.written);
    assert.notDeepEqual(a.digests, b.digests);
  }
});

Deno.test("a file seems to hold a credential if a text resembles one", () => {
  const seems = (text: string) => match({}).credentials.appearIn(JSON.stringify(text)),
    tail = "x".repeat(35);
  for (const text of [`a\nsk-${tail}`, `Bearer ${tail}`, `{"access_token": "${tail}"}`]) {
    assert.ok(seems(text), text);
  }
  for (const text of [`task-${tail}`, "Bearer mayfly-masked-secret", '{"max_tokens":1}']) {
    assert.ok(!seems(text), text);
  }
});

Deno.test("nearest() finds a changed request among many with the same long system prompt", () => {
  const rules = Array.from({ length: 500 }, (_, i) => `rule${i}`).join(" ");
  const ask = (system: string, content: string) =>
    match({ messages: [{ content: system }, { content }] }).compared;
  const items = Array.from(
    { length: 50 },
    (_, i) => ({ sketch: sketchOf(ask(rules, `Is ${i} odd?`)) }),
  );
  for (const request of [ask(rules, "Is no17 even?"), ask("Be brief.", "Is 17 odd?")]) {
    assert.equal(nearest(request, items), items[17]);
  }
});

Deno.test("a recorded baggage matches without the IDs of runs, which still tell files apart", () => {
  const [first, second, routed] = ["a=1,session.id=1", "a=1,session.id=2", "a=2,session.id=1"]
    .map((baggage) => match({}, CHAT, { baggage: `${baggage},langfuse_user_id=u` }));
  assert.deepEqual(first.written.headers, [["baggage", "a=1,session.id=1"]]);
  assert.deepEqual([second.key, second.unmatchedHeaders], [first.key, []]);
  assert.notEqual(second.exactKey, first.exactKey);
  assert.notEqual(routed.key, first.key);
});
