// GET /v1/keys/{key} while other threads write to the key's shard, so that its reads are repeated.
import assert from "node:assert/strict";
import { HttpPath } from "../../../support/engine/http_path.ts";

const LARGE = "x".repeat(1_000_000);

for (const [key, status] of [["large", 200], ["missing", 404], ["list", 409]] as const) {
  Deno.test(`a repeated read of the TTL keeps the reply for the ${key} key`, async () => {
    const http = new HttpPath(), { store } = http.path.engine;
    await http.request("/v1/keys/large", { method: "PUT", body: LARGE });
    await (await http.post("/v1/command", ["RPUSH", "list", "a"])).text();
    store.validateRead = store.validateReads = () => false;
    const response = await http.request(`/v1/keys/${key}`), text = await response.text();
    assert.equal(response.status, status);
    if (status === 200) assert.equal(text.length, LARGE.length);
  });
}
