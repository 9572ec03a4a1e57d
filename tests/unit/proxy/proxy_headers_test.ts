// The headers that the proxy derives from those of its clients and upstreams.
import assert from "node:assert/strict";
import {
  forwardedHeaders,
  type Header,
  offeredEncodings,
  storedHeaders,
} from "../../../src/proxy/messages/proxy_headers.ts";

Deno.test("storedHeaders() leaves out the limits of a project and of a priority tier", () => {
  const own: Header = ["anthropic-organization-id", "1"];
  const limits: Header[] = [
    ["anthropic-priority-input-tokens-remaining", "1"],
    ["anthropic-priority-output-tokens-reset", "1"],
    ["x-ratelimit-remaining-project-tokens", "1"],
  ];
  assert.deepEqual(storedHeaders([own, ...limits]), [own]);
});

Deno.test("offeredEncodings() returns those of gzip and br that the client accepts", () => {
  const cases: Record<string, string[][]> = {
    identity: [[], [""], ["deflate, zstd"], ["gzip;q=0"], ["br ; Q=0.000"], ["*;q=0"], ["brotli"]],
    gzip: [["GZip"], ["gzip;q=0.001"], ["*, br;q=0"], ["gzip, *;q=0"], ["br;q=0", "gzip, br"]],
    br: [["gzip;q=0, *"], [",\tbr ,"], ["gzip;q=x, br"]],
    "gzip,br": [["*"], ["br", "gzip"], ["gzip, deflate, br, zstd"]],
  };
  for (const [expected, offers] of Object.entries(cases)) {
    for (const values of offers) {
      const lines = values.map((value): Header => ["accept-encoding", value]);
      assert.equal(offeredEncodings(lines), expected, values.join("|"));
    }
  }
});

Deno.test("forwardedHeaders() joins repeated lines, and drops those that Connection names", () => {
  const lines: Header[] = [["b", "1"], ["connection", "X-Hop"], ["x-hop", "1"], ["b", "2"]];
  assert.deepEqual(forwardedHeaders(lines), [["b", "1, 2"]]);
});
