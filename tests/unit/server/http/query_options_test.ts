// Query parameters: the database on every data route, options of other routes, and flags.
import assert from "node:assert/strict";
import { HttpPath } from "../../../support/engine/http_path.ts";

const KEYS = { keys: ["k"] }, ENTRY = { key: "k", value: "new" }, ENTRIES = { entries: [ENTRY] };
const POSTS = [
  ["/v1/mget", KEYS],
  ["/v1/delete", KEYS],
  ["/v1/mset", ENTRIES],
  ["/v1/command", ["FLUSHDB"]],
  ["/put", ENTRY],
] as const;

async function filled(users?: string): Promise<HttpPath> {
  const http = new HttpPath({ users });
  await http.post("/v1/command", [["SET", "k", "zero"], ["SELECT", 1], ["SET", "k", "one"]]);
  return http;
}

/** The key's values in databases 0 and 1. */
async function values(http: HttpPath): Promise<unknown[]> {
  const response = await http.post("/v1/command", [["GET", "k"], ["SELECT", 1], ["GET", "k"]]);
  const [first, , second] = await response.json();
  return [first.result, second.result];
}

Deno.test("every JSON route uses the database of ?db=", async () => {
  const http = await filled();
  for (const keys of [["k"], [{ base64: btoa("k") }]]) {
    assert.deepEqual(await (await http.post("/v1/mget?db=1", { keys })).json(), {
      values: ["one"],
    });
  }
  for (const query of ["key=k&db=1", "db=1&key=k", "key=k&d%62=%31"]) {
    assert.equal((await (await http.request(`/get?${query}`)).json()).value, "one", query);
  }
  const changes = [
    ["/v1/delete", KEYS, null],
    ["/v1/mset", ENTRIES, "new"],
    ["/v1/command", ["FLUSHDB"], null],
    ["/put", ENTRY, "new"],
  ] as const;
  for (const [path, body, expected] of changes) {
    assert.equal((await http.post(`${path}?db=1&trace=7`, body)).status, 200, path);
    assert.deepEqual(await values(http), ["zero", expected], path);
  }
});

Deno.test("an invalid database, or an option that the route cannot apply, gets 400", async () => {
  const http = await filled();
  for (const [path, body] of POSTS) {
    const own = path === "/v1/mget"
      ? ["wait=5"]
      : path === "/v1/delete"
      ? ["nx"]
      : ["ttl=60", "nx"];
    for (const query of ["db=16", "db=", "db=x", "db=0&db=1", "lease=5", ...own]) {
      assert.equal((await http.post(`${path}?${query}`, body)).status, 400, `${path}?${query}`);
    }
  }
  assert.equal((await http.request("/get?key=k&lease=")).status, 400);
  assert.equal((await http.request("/v1/keys/k?lease=5", { method: "DELETE" })).status, 400);
  assert.deepEqual(await values(http), ["zero", "one"]);
  assert.equal((await http.post("/v1/mget?ttl=60&_=1", KEYS)).status, 200);
  assert.equal((await http.request("/v1/keys/k?ttl=60", { method: "DELETE" })).status, 204);
});

Deno.test("a database other than 0 needs the permission for SELECT", async () => {
  const http = await filled(
    "user no on >pw ~* +@all -select\nuser yes on >pw ~* +get +pttl +select",
  );
  const as = (user: string) => ({ authorization: `Basic ${btoa(`${user}:pw`)}` }),
    headers = as("no");
  for (const [path, body] of POSTS) {
    assert.equal((await http.post(`${path}?db=1`, body, headers)).status, 403, path);
  }
  for (const method of ["GET", "HEAD", "PUT", "DELETE"]) {
    assert.equal((await http.request("/v1/keys/k?db=1", { method, headers })).status, 403, method);
  }
  for (const path of ["/v1/keys?db=1", "/get?key=k&db=1"]) {
    assert.equal((await http.request(path, { headers })).status, 403, path);
  }
  assert.deepEqual(await values(http), ["zero", "one"]);
  assert.equal(await (await http.request("/v1/keys/k?db=0", { headers })).text(), "zero");
  assert.equal(await (await http.request("/v1/keys/k?db=1", { headers: as("yes") })).text(), "one");
});

Deno.test("a flag of PUT can be turned off", async () => {
  const http = await filled();
  const put = async (path: string) =>
    (await http.request(`/v1/keys/${path}`, { method: "PUT", body: "v" })).status;
  for (const on of ["", "=", "=1", "=true"]) assert.equal(await put(`k?nx${on}`), 412, on);
  for (const off of ["0", "false", "False", "no", "off"]) {
    assert.equal(await put(`k?nx=${off}&keepttl=${off}&ttl=60`), 204, off);
    assert.equal(await put(`${off}?xx=${off}`), 201, off);
  }
  await put("k?keepttl=false");
  assert.equal((await http.request("/v1/keys/k")).headers.get("mayfly-ttl"), null);
});
