// The proxy's cache keys: requests that may have different answers never share a key.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { answerKeysOf } from "../../support/proxy/answer_keys.ts";
import fc from "../../support/seeded_fast_check.ts";
import { APIS } from "../../../src/proxy/apis/api_table.ts";
import { fieldsOf } from "../../../src/proxy/apis/request_kind.ts";
import { elementsOf } from "../../../src/proxy/messages/json_spans.ts";
import { CacheKeys } from "../../../src/proxy/keys/cache_key.ts";

const REQUEST = {
  url: "http://model.invalid/v1/embeddings",
  headers: {} as Record<string, string>,
  json: '{"model":"m","user":"a","input":["text"],"options":{"a":1,"b":2}}',
  ignored: "x-ignored",
  isListed: false,
};
type Change = Partial<typeof REQUEST>;

/** Returns the keys of a changed request's whole answer, and of its last input. */
function keysOf(change: Change): { answer: string; input: string } {
  const { url, headers, json, ignored, isListed } = { ...REQUEST, ...change };
  const body = new TextEncoder().encode(json),
    fields = fieldsOf(body)!,
    list = fields.get("input")!;
  const upstream = { method: "POST", url, headers: Object.entries(headers) };
  const request = { api: APIS[0], upstream, body, fields, model: "m", isListed },
    keys = new CacheKeys(() => ignored);
  const input = keys.ofInputs(request, list, "data")(elementsOf(body, list, 9)!.at(-1)!);
  return { answer: answerKeysOf(keys, request).key, input };
}

function assertDiffer(a: Change, b: Change = {}): void {
  assert.notEqual(keysOf(a).answer, keysOf(b).answer, JSON.stringify(a));
  assert.notEqual(keysOf(a).input, keysOf(b).input, JSON.stringify(a));
}

const edited = (from: string, to: string) => ({ json: REQUEST.json.replace(from, to) });

Deno.test("a cache key covers the URL, the input, the other fields and their nested order", () => {
  assertDiffer({ url: REQUEST.url.replace("v1", "v2") });
  for (const [from, to] of [['"a"', '"b"'], ["text", "next"], ["user", "name"], ["2", "2.0"]]) {
    assertDiffer(edited(from, to));
  }
  assertDiffer(edited('"a":1,"b":2', '"b":2,"a":1'));
  assertDiffer(edited("{", '{"top_k":1,"topK":2,'), edited("{", '{"topK":2,"top_k":1,'));
  assert.equal(keysOf(edited('["', '["other","')).input, keysOf({}).input);
});

Deno.test("keys keep their values, so that stored entries stay reachable", () => {
  const sha256 = (...parts: (string | Uint8Array)[]) =>
    parts.reduce((hash, part) => hash.update(part), createHash("sha256")).digest();
  // Short and long requests are hashed by different code.
  for (const text of ['"a"', `"${"a".repeat(20_000)}"`]) {
    const head = `${REQUEST.url.length}:${REQUEST.url}3:x-a1:1;`;
    const answer = sha256(`POST;${head}"input"${text.length + 2}"n"1;[${text}]7`);
    const input = sha256(sha256(`one of data;${head}"input"0"input"0"n"1;7`), text);
    assert.deepEqual(keysOf({ headers: { "x-a": "1" }, json: `{"n":7,"input":[${text}]}` }), {
      answer: `proxy:m:${answer.toString("hex")}`,
      input: `proxy:m:${input.toString("hex")}`,
    });
  }
});

Deno.test("two bodies share a key exactly if their top-level fields are equal", () => {
  const fields = fc.dictionary(fc.constantFrom("a", "b", "a1", '"'), fc.constantFrom(1, 11, "1"));
  const sorted = (object: object) => JSON.stringify(Object.entries(object).sort());
  fc.assert(
    fc.property(fields, fields, (a, b) => {
      const spaced = Object.entries(b).reverse()
        .map((pair) => `,\n ${pair.map((each) => JSON.stringify(each)).join(" : ")}`).join("");
      const first = keysOf({ json: JSON.stringify({ ...a, input: ["x"] }) });
      const second = keysOf({ json: ` { "input": ["x"]${spaced} }` });
      const isEqual = sorted(a) === sorted(b);
      assert.deepEqual(
        [first.answer === second.answer, first.input === second.input],
        [isEqual, isEqual],
      );
    }),
    { numRuns: 2000 },
  );
  assertDiffer({ ...edited(",", ", "), isListed: true }, { isListed: true });
});

Deno.test("a cache key leaves out what is added for tracing and routing", () => {
  const names = `x-ignored x-amzn-trace-id x-cloud-trace-context x-azure-ref cf-ray x-b3-traceid b3
    x-datadog-trace-id uber-trace-id x-envoy-attempt-count x-real-ip x-request-start x-vercel-id
    x-ms-client-request-id newrelic x-correlation-id sec-fetch-mode x-goog-api-client`.split(/\s+/);
  const headers = {
    ...Object.fromEntries(names.map((name) => [name, "1"])),
    cookie: "AWSALB=1; __cf_bm=2; BIGipServerpool=3",
    forwarded: "for=192.0.2.1;proto=https, for=192.0.2.2",
    "accept-language": "*",
  };
  assert.deepEqual(keysOf({ headers }), keysOf({}));
  assert.deepEqual(
    keysOf({ headers: { cookie: "GCLB=1; id=2" } }),
    keysOf({ headers: { cookie: "id=2" } }),
  );
});

Deno.test("a cache key covers unknown headers, and those that can carry an identity", () => {
  const names = `authorization x-unknown x-forwarded-user x-forwarded-client-cert x-forwarded-host
    x-amzn-oidc-identity cf-access-jwt-assertion x-ms-client-principal x-goog-user-project
    l5d-client-id x-envoy-original-path x-consumer-id anthropic-beta accept-language`.split(/\s+/);
  for (const name of names) assertDiffer({ headers: { [name]: "1" } });
  for (const cookie of ["AWSELBAuthSessionCookie-0=1", "JSESSIONID=1", "AWSALB=1, id=2"]) {
    assertDiffer({ headers: { cookie } });
  }
  assertDiffer({ headers: { forwarded: "for=192.0.2.1;host=a.example" } });
});

Deno.test("a wildcard ignores headers, but a credential only counts if it is named", () => {
  assert.deepEqual(keysOf({ ignored: "x-*", headers: { "x-a": "1" } }), keysOf({}));
  assertDiffer({ ignored: "x-*", headers: { "x-api-key": "1" } });
  assertDiffer({ ignored: "x-*", headers: { "x-sample": "1" } });
  assertDiffer({ ignored: "x.a", headers: { "x-a": "1" } });
  assert.deepEqual(keysOf({ ignored: "x-api-key", headers: { "x-api-key": "1" } }), keysOf({}));
});
