// Leases over HTTP: states, tokens and waits of GET and PUT, without a socket.
import assert from "node:assert/strict";
import { HttpPath } from "../../../support/engine/http_path.ts";

async function told(response: Response): Promise<[number, string | null, string]> {
  const text = response.status === 200 ? await response.text() : "";
  if (response.status !== 200) await response.body?.cancel();
  return [response.status, response.headers.get("mayfly-state"), text];
}

Deno.test("GET with a lease lets one client compute while the others wait for its value", async () => {
  const http = new HttpPath(), url = "/v1/keys/q?db=3";
  const first = await http.request(`${url}&lease=5000`), token = first.headers.get("mayfly-lease");
  assert.deepEqual(await told(first), [404, "lease", ""]);
  assert.match(token!, /^[1-9]\d*$/);
  const busy = await http.request(`${url}&lease=&wait=1`);
  assert.equal(busy.headers.get("mayfly-lease"), null);
  assert.deepEqual(await told(busy), [404, "busy", ""]);
  const waits = [1, 2].map(() => http.request(`${url}&lease=&wait=5000`));
  const put = (query: string, body: string) =>
    http.request(`${url}&${query}`, { method: "PUT", body });
  assert.equal((await put(`ttl=600&softex=480&lease=${token}`, "é")).status, 201);
  for (const response of await Promise.all(waits)) {
    assert.equal(response.headers.get("mayfly-ttl"), "600");
    assert.ok(response.headers.has("etag"));
    assert.deepEqual(await told(response), [200, "hit", "é"]);
  }
  const late = await put(`lease=${token}`, "late");
  assert.deepEqual(await told(late), [412, null, ""]);
  assert.deepEqual(await told(await http.request(url)), [200, null, "é"]);
});

Deno.test("GET with a lease returns values of any length, and rejects invalid parameters", async () => {
  const http = new HttpPath(), long = "0123456789".repeat(100_000);
  for (const body of ["", "short", long]) {
    await http.request("/v1/keys/v", { method: "PUT", body });
    const response = await http.request("/v1/keys/v?lease=");
    assert.equal(response.headers.get("mayfly-state"), "hit");
    assert.ok(await response.text() === body, `${body.length} bytes`);
  }
  for (const query of ["wait=5", "lease=0", "lease=x", "lease=&wait=x", "lease=1&wait=-1"]) {
    assert.deepEqual(await told(await http.request(`/v1/keys/v?${query}`)), [400, null, ""], query);
  }
  for (const query of ["softex=0", "softex=1&softpx=1", "lease=x", "ttl=5&softex=5"]) {
    const response = await http.request(`/v1/keys/v?${query}`, { method: "PUT", body: "" });
    assert.deepEqual(await told(response), [400, null, ""], query);
  }
  await http.post("/v1/command", ["HSET", "h", "f", "v"]);
  assert.deepEqual(await told(await http.request("/v1/keys/h?lease=")), [409, null, ""]);
});
