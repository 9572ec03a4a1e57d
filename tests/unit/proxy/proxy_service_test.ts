// The model proxy's admission of requests, without a socket. No request reaches an upstream.
import assert from "node:assert/strict";
import { HTTP_REQUESTS_MAX } from "../../../src/limits.ts";
import { ProxyService } from "../../../src/proxy/proxy_service.ts";
import { CountedTurns } from "../../support/engine/counted_turns.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

/** The proxy answers this request itself, with 204, if it admits it. */
const PREFLIGHT = new Request("http://localhost/v1/models", {
  method: "OPTIONS",
  headers: { "access-control-request-method": "GET" },
});

function createProxy(...flags: string[]): (peer: string) => Promise<Response> {
  const { engine } = new EnginePath(null, ["--proxy", "http://model.invalid", ...flags]);
  const fail = (error: unknown) => assert.fail(String(error));
  const service = new ProxyService({
    engine,
    metrics: engine.metrics,
    gate: null,
    turns: new CountedTurns(),
    logger: { info: fail, warning: fail },
    logError: fail,
    hasFiles: () => true,
    fail,
  });
  return (hostname) =>
    service.handle(PREFLIGHT, { remoteAddr: { transport: "tcp", hostname, port: 50_000 } });
}

Deno.test("ProxyService refuses other machines in protected mode", async () => {
  const ask = createProxy("--host", "0.0.0.0");
  for (const peer of ["192.0.2.1", "::ffff:192.0.2.1", "2001:db8::1"]) {
    const response = await ask(peer);
    assert.equal(response.status, 403, peer);
    assert.match((await response.json()).error.message, /another machine.*--protected-mode no/);
  }
  for (const peer of ["127.0.0.1", "::1"]) assert.equal((await ask(peer)).status, 204, peer);
  const askWithPassword = createProxy("--host", "0.0.0.0", "--proxy-password", "secret");
  assert.equal((await askWithPassword("192.0.2.1")).status, 204);
  const askUnprotected = createProxy("--host", "0.0.0.0", "--protected-mode", "no");
  assert.equal((await askUnprotected("192.0.2.1")).status, 204);
});

Deno.test("ProxyService answers 503 beyond its limit of open requests, until they end", async () => {
  const ask = createProxy();
  // All requests arrive before the first is answered.
  const responses = await Promise.all(
    Array.from({ length: HTTP_REQUESTS_MAX + 1 }, () => ask("127.0.0.1")),
  );
  const refusal = responses.pop()!;
  assert.ok(responses.every(({ status }) => status === 204));
  assert.equal(refusal.status, 503);
  assert.equal((await refusal.json()).error.type, "overloaded_error");
  assert.equal((await ask("127.0.0.1")).status, 204);
});
