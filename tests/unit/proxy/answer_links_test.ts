// Which URLs in an answer are pointed at the proxy.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { proxyRoutes } from "../../../src/config/proxy_settings.ts";
import { relinkedBody, relinkedHeaders } from "../../../src/proxy/recordings/answer_links.ts";
import fc from "../../support/seeded_fast_check.ts";

const PROXY = "http://localhost:1";

function linksOf(foreign: string[] = []) {
  return {
    routes: proxyRoutes.parse("/a=https://a.example/v1 /b=https://b.example https://c.example")!,
    path: "/a/jobs",
    clientOrigin: PROXY,
    urlOf: (path: string) => PROXY + path,
    onForeign: (name: string, origin: string) => void foreign.push(`${name} ${origin}`),
  };
}

const relinked = (text: string, foreign?: string[]) =>
  Buffer.from(relinkedBody(Buffer.from(text), linksOf(foreign))).toString();

Deno.test("a URL is rewritten only if it lies below an upstream, and is otherwise reported", () => {
  const cases: [string, string | null][] = [
    ["https://a.example/v1/x?y=1", "/a/x?y=1"],
    ["https://B.example:443/x", "/b/x"],
    ["https://c.example/x", "/x"],
    ["http://proxy.invalid/a/x", "/a/x"],
    ["https://a.example/v10/x", null],
    ["https://a.example/v1/../x", null],
    ["http://a.example/v1/x", null],
    ["https://a.example.test/v1/x", null],
    ["https://c.example/a/x", null],
  ];
  for (const [url, path] of cases) {
    const foreign: string[] = [];
    const expected = path === null ? url : PROXY + path;
    assert.equal(relinked(`{"results_url": "${url}"}`, foreign), `{"results_url": "${expected}"}`);
    const headers = relinkedHeaders(
      { status: 200, headers: [["x-goog-upload-url", url]] },
      linksOf(),
    );
    assert.deepEqual(headers, [["x-goog-upload-url", expected]]);
    assert.deepEqual(foreign, path === null ? [`results_url ${new URL(url).origin}`] : []);
  }
});

Deno.test("only the named fields change, and all other bytes stay", () => {
  const text = (url: string) =>
    `{"n":1.0, "data":[{"results_url":null},\n{"results_url":"${url}"}],"status_url":"/relative",` +
    '"uri":"https://b.example/x","metadata":{"results_url":"https://b.example/x"}}';
  assert.equal(relinked(text("https:\\/\\/b.example\\/x")), text(`${PROXY}/b/x`));
});

Deno.test("relinkedBody() leaves any body without an upstream's URL as it is", () => {
  const unit = fc.constantFrom(...'{}[],:"\\ ', '"results_url":', '"data":', '"http://x/"', "null");
  fc.assert(
    fc.property(fc.string({ unit, maxLength: 12 }), (text) => {
      for (const body of [text, `{${text}}`]) assert.equal(relinked(body), body);
    }),
    { numRuns: 1000 },
  );
});
