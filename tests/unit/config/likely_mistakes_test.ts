// The warnings about settings that are valid but unlikely to be meant.
import assert from "node:assert/strict";
import { likelyMistakes } from "../../../src/config/likely_mistakes.ts";
import { proxyRoutes } from "../../../src/config/proxy_settings.ts";

function proxyWarnings(text: string): string[] {
  return likelyMistakes({ proxyRoutes: proxyRoutes.parse(text)! });
}

Deno.test("likelyMistakes() names the base URL of an endpoint that is given to --proxy", () => {
  const endpointsByBase = {
    "https://a.example": ["/v1/chat/completions", "/v1/embeddings/", "/v1/responses", "/v2/embed"],
    "/b=https://b.example": ["/v1/messages", "/v1beta/models/m:generateContent", "/invocations"],
    "https://c.example/openai": ["/v1/chat/completions", "/chat/completions"],
    "https://d.example": ["/openai/deployments/m/embeddings", "/api/chat", "/api/embed"],
  };
  for (const [base, endpoints] of Object.entries(endpointsByBase)) {
    assert.deepEqual(proxyWarnings(base), []);
    for (const endpoint of endpoints) {
      const warning = proxyWarnings(base + endpoint).join();
      assert.ok(warning.endsWith(`pass --proxy ${base} instead`), `${endpoint}: ${warning}`);
    }
  }
  for (const url of ["https://a.example/v1", "http://gateway/embeddings", "http://completions"]) {
    assert.deepEqual(proxyWarnings(url), [], url);
  }
});
