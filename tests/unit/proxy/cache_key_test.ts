// The proxy's cache keys: requests that may have different answers never share a key.
import assert from "node:assert/strict";
import { CacheKeys } from "../../../src/proxy/cache_key.ts";
import type { Header } from "../../../src/proxy/proxy_headers.ts";

const KEYS = new CacheKeys(["x-ignored"]);
const REQUEST = {
  url: "http://model.invalid/v1/embeddings",
  headers: [["authorization", "Bearer a"]] as Header[],
  before: '{"model":"m","user":"a","input":',
  inputs: ["text"],
  after: ',"dimensions":256}',
};

/** Returns the keys of a changed request's whole answer, and of its last input. */
function keysOf(change: Partial<typeof REQUEST>): { answer: string; input: string } {
  const { before, inputs, after, ...request } = { ...REQUEST, ...change };
  const body = new TextEncoder().encode(before + JSON.stringify(inputs) + after);
  const list = { start: before.length, end: body.length - after.length };
  const end = list.end - 1, start = end - JSON.stringify(inputs.at(-1)).length;
  return {
    answer: KEYS.ofAnswer("m", request, body),
    input: KEYS.ofInputs("m", request, body, list)({ start, end }),
  };
}

Deno.test("a cache key covers the URL, the headers, the input and the fields on both sides of it", () => {
  const changes: Partial<typeof REQUEST>[] = [
    { url: REQUEST.url.replace("v1", "v2") },
    { headers: [["authorization", "Bearer b"]] },
    { headers: [...REQUEST.headers, ["x-unknown", "1"]] },
    { before: REQUEST.before.replace('"a"', '"b"') },
    { inputs: ["next"] },
    { after: ',"dimensions":512}' },
  ];
  for (const change of changes) {
    assert.notEqual(keysOf(change).answer, keysOf({}).answer, JSON.stringify(change));
    assert.notEqual(keysOf(change).input, keysOf({}).input, JSON.stringify(change));
  }
});

Deno.test("a cache key leaves out ignored headers, and the other inputs of a batch", () => {
  assert.deepEqual(keysOf({ headers: [...REQUEST.headers, ["x-ignored", "1"]] }), keysOf({}));
  assert.equal(keysOf({ inputs: ["other", "text"] }).input, keysOf({}).input);
});
