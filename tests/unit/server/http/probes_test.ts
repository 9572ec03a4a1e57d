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
