// Health probes and metrics scrapes, which every worker of a deployment receives.
import assert from "node:assert/strict";
import { HttpPath } from "../../../support/engine/http_path.ts";

Deno.test("probes and /metrics are answered without loading the application", () => {
  const http = new HttpPath();
  for (const path of ["/healthz", "/readyz", "/readyz?verbose", "/metrics"]) {
    // The application is imported dynamically, so its answers are promises.
    const answer = http.handle(path);
    assert.ok(answer instanceof Response && answer.status === 200, path);
  }
});

Deno.test("/readyz/proxy follows the proxy's port, and ignores the store", async () => {
  const server = { notReadyReason: (): string => "loading" };
  const http = new HttpPath({ config: { proxyPort: 7272 }, password: "secret", server });
  const probe = async (path: HttpPath): Promise<unknown[]> => {
    const answer = await path.request("/readyz/proxy");
    return [answer.status, (await answer.json()).reason];
  };
  assert.deepEqual(await probe(http), [503, "starting"]);
  http.services.settings.isListening = 1;
  assert.deepEqual(await probe(http), [200, undefined]);
  http.services.settings.isDraining = 1;
  assert.deepEqual(await probe(http), [503, "stopping"]);
  assert.deepEqual(await probe(new HttpPath()), [503, "the server was started without --proxy"]);
});

Deno.test("protected mode admits a load balancer to /readyz/proxy alone", async () => {
  const config = { proxyPort: 7272, listensBeyondLoopback: true, protectedMode: true };
  const http = new HttpPath({ config, remoteHost: "192.0.2.1" });
  http.services.settings.isListening = 1;
  for (const method of ["GET", "HEAD"]) {
    assert.equal((await http.request("http://cache.test/readyz/proxy", { method })).status, 200);
  }
  assert.equal((await http.request("/readyz/proxy", { method: "POST" })).status, 403);
  for (const path of ["/readyz", "/readyz/proxy/../../stats", "/stats?/readyz/proxy"]) {
    assert.equal((await http.request(path)).status, 403, path);
  }
});
