// Rules for all HTTP routes: the route table, admission on the GET fast path, and the limits on
// input.
import assert from "node:assert/strict";
import { COMMAND_NAMES } from "../../../../src/engine/command_numbers.ts";
import { ARGUMENTS_MAX, HTTP_JSON_CONTAINERS_MAX } from "../../../../src/limits.ts";
import { KeysBody } from "../../../../src/server/http/json/json_schemas.ts";
import { parsedBytes } from "../../../../src/server/http/json/json_outline.ts";
import { firstIssue } from "../../../../src/server/http/json/json_validation.ts";
import { ROUTES } from "../../../../src/server/http/routes.ts";
import { CONSISTENCY_STRONG } from "../../../../src/session.ts";
import { ProcessState } from "../../../../src/config/settings.ts";
import { COUNTER } from "../../../../src/telemetry/metrics.ts";
import { HttpPath } from "../../../support/engine/http_path.ts";
import { until } from "../../../support/polling.ts";

const BEARER = { authorization: "Bearer secret" };
const JSON_TYPE = { "content-type": "application/json" };
const post = (http: HttpPath, path: string, body: string) =>
  http.request(path, { method: "POST", body, headers: JSON_TYPE });

Deno.test("every route needs the password unless marked open, and is in the OpenAPI document", async () => {
  const http = new HttpPath({ password: "secret" });
  const { paths } = await (await http.request("/openapi.json", { headers: BEARER })).json();
  for (const { method, path, isOpen = false, describe } of ROUTES) {
    const { status } = await http.request(path.replace(/\{\w+\}/, "icon.svg"), { method });
    assert.equal(status !== 401, isOpen, `${method} ${path}: ${status}`);
    assert.equal(paths[path]?.[method.toLowerCase()] !== undefined, describe !== undefined, path);
  }
});

Deno.test("the GET shortcut works with passwords, and passes admission", async () => {
  const http = new HttpPath({ password: "secret", users: "user reader on >pw ~a* +get +pttl" });
  const { engine } = http.path, { commands } = http.services.metrics;
  const reader = { authorization: `Basic ${btoa("reader:pw")}` };
  for (const key of ["a", "b"]) await http.post("/put", { key, value: "1" }, BEARER);
  const run = engine.run.bind(engine);
  let batches = 0;
  engine.run = (...args) => (batches++, run(...args));
  for (const route of ["/get?key=", "/v1/keys/"]) {
    const status = async (key: string, headers = {}) =>
      (await http.request(route + key, { headers })).status;
    assert.deepEqual(
      [
        await status("b", BEARER),
        await status("a", reader),
        await status("b", reader),
        await status("a"),
      ],
      [200, 200, 403, 401],
    );
    for (const headers of [BEARER, reader]) {
      // The request after a slow batch is timed by the engine.
      await until("a GET without a batch", async () => {
        batches = 0;
        return await status("a", headers);
      }, (status) => status === 200 && batches === 0);
    }
    const { state } = http.services.settings;
    http.services.settings.state = ProcessState.STARTING;
    assert.equal(await status("a", BEARER), 503);
    http.services.settings.state = state;
  }
  assert.equal(commands.totals(COMMAND_NAMES.indexOf("get"))!.rejected, 4);
});

Deno.test("+get on a key suffices for every read of it, and allows nothing else", async () => {
  const http = new HttpPath({ users: "user reader on >pw %R~a* +get (~b* +pttl)" });
  const headers = { authorization: `Basic ${btoa("reader:pw")}` };
  const reads = [["GET", ""], ["HEAD", ""], ["GET", "?db=0"]];
  for (const name of ["", "%20x", "x".repeat(300)]) {
    for (const bytes of [1, 20_000, 2 ** 21]) {
      const body = "v".repeat(bytes);
      for (const [key, status, ttl] of [[`a${name}`, 200, "60"], [`b${name}`, 403, null]]) {
        await http.request(`/v1/keys/${key}?ttl=60`, { method: "PUT", body });
        for (const [method, query] of reads) {
          const response = await http.request(`/v1/keys/${key}${query}`, { method, headers });
          assert.deepEqual(
            [response.status, response.headers.get("mayfly-ttl"), await response.text() === body],
            [status, ttl, status === 200 && method === "GET"],
            `${method} ${key}${query} of ${bytes} bytes`,
          );
        }
      }
    }
  }
  assert.equal((await http.request("/v1/keys/a%20missing", { headers })).status, 404);
  assert.match(await (await http.post("/v1/command", ["PTTL", "a"], headers)).text(), /NOPERM/);
});

Deno.test("Mayfly-Consistency sets the level of a request's session on a cluster node", async () => {
  const http = new HttpPath(), { engine } = http.path, run = engine.run.bind(engine);
  Object.assign(http.services, { cluster: { facts: null } });
  const levels: unknown[] = [];
  engine.run = (session, ...rest) => {
    levels.push(session.consistency?.upcoming);
    return run(session, ...rest);
  };
  const ping = (headers = {}) => http.post("/v1/command", ["PING"], headers);
  await ping({ "Mayfly-Consistency": " Strong" });
  await ping();
  const wrong = await ping({ "Mayfly-Consistency": "most" });
  assert.match((await wrong.json()).detail, /ONE, QUORUM, ALL or STRONG/);
  assert.deepEqual(levels, [CONSISTENCY_STRONG, undefined]);
});

Deno.test("parsedBytes() accepts JSON up to each limit, and ignores the content of strings", () => {
  const array = (count: number, each: string) => `[${`${each},`.repeat(count - 1)}${each}]`;
  const object = (count: number) => `{${'"a":1,'.repeat(count - 1)}"a":1}`;
  const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
  for (
    const text of [array(ARGUMENTS_MAX, "1"), object(1024), nested(64), `["\\"${nested(99)}"]`]
  ) {
    assert.equal(typeof parsedBytes(text), "number");
  }
  assert.match(`${parsedBytes(array(ARGUMENTS_MAX + 1, "1"))}`, /elements/);
  assert.match(`${parsedBytes(object(1025))}`, /members/);
  assert.match(`${parsedBytes(nested(65))}`, /deeper/);
  assert.match(`${parsedBytes(array(HTTP_JSON_CONTAINERS_MAX / 2, "[[]]"))}`, /arrays and objects/);
});

Deno.test("every route refuses too many values or parameters before it parses them", async () => {
  const http = new HttpPath(), deep = "[".repeat(100) + "]".repeat(100);
  for (const path of ["/v1/mget", "/v1/mset", "/v1/delete", "/v1/command"]) {
    const response = await post(http, path, deep);
    assert.deepEqual(
      [response.status, (await response.json()).detail],
      [400, "nesting is deeper than 64 levels"],
    );
  }
  assert.equal((await post(http, "/put", `{"key":"a","value":"1","x":${deep}}`)).status, 400);
  assert.equal((await http.request(`/v1/keys/a?${"&".repeat(63)}`)).status, 404);
  assert.equal((await http.request(`/v1/keys/a?${"&".repeat(64)}`)).status, 400);
});

Deno.test("firstIssue() reads no element after the first wrong one", () => {
  const keys = ["a", "b", 3, 4];
  Object.defineProperty(keys, 3, { get: () => assert.fail("it was read") });
  assert.match(firstIssue(KeysBody, { keys }).next().value!, /^keys\.2: must be a valid/);
  assert.ok(
    firstIssue(KeysBody, { keys: ["a"], ["x".repeat(9999)]: 1 }).next().value!.length < 300,
  );
});

Deno.test("the bodies of waiting requests share one budget, which small requests do not need", async () => {
  const http = new HttpPath(), { counters } = http.path.engine.metrics;
  const { settings, config } = http.services;
  const budget = settings.memoryPlan(config).bodiesBytesMax;
  // Other requests hold nearly all of it.
  const others = counters[COUNTER.httpBodyBytesNow] = budget - 100_000;
  const blocked = (key: string) =>
    http.post("/v1/command", [["ECHO", "x".repeat(60_000)], ["BLPOP", key, 0]]);
  const waiting = [blocked("a"), blocked("b")];
  await until(
    "two waits",
    () => Promise.resolve(counters[COUNTER.clientsWaitingNow]),
    (count) => count === 2,
  );
  const value = "x".repeat(5000);
  const refused = [
    await blocked("c"),
    await http.post("/put", { key: "k", value }),
    await http.request("/v1/keys/k", { method: "PUT", body: value }),
  ];
  for (const { status, headers } of refused) {
    assert.deepEqual([status, headers.get("retry-after")], [503, "1"]);
  }
  await http.post("/v1/command", [["LPUSH", "a", 1], ["LPUSH", "b", 1]]);
  for (const response of await Promise.all(waiting)) assert.equal(response.status, 200);
  assert.equal(counters[COUNTER.httpBodyBytesNow], others);
  assert.equal((await http.post("/put", { key: "k", value })).status, 200);
});

Deno.test("a map whose keys are not strings is valid JSON, and loses nothing", async () => {
  const http = new HttpPath();
  const result = async (table: string) =>
    (await (await http.post("/v1/command", ["EVAL", `return {map = ${table}}`, 0])).json()).result;
  assert.deepEqual(await result("{[{}] = 1}"), { "key:0": [], "value:0": 1 });
  assert.deepEqual(await result("{[{err = 'E x'}] = {2}}"), {
    "key:0": { error: "E x" },
    "value:0": [2],
  });
  assert.deepEqual(await result("{[{map = {[{1}] = 2}}] = 3}"), {
    "key:0": { "key:0": [1], "value:0": 2 },
    "value:0": 3,
  });
  const kinds = [
    "{}",
    "{1, {2}}",
    "{map = {}}",
    "{set = {a = true}}",
    "{ok = 'x'}",
    "{err = 'y'}",
    "1.5",
  ];
  kinds.push(
    "true",
    "false",
    "{double = 1/0}",
    "{big_number = 'z'}",
    "'\\255'",
    "string.rep('\\255', 70000)",
  );
  const entries = kinds.map((kind) => `[${kind}] = ${kind}`).join(", ");
  assert.ok(Object.keys(await result(`{${entries}}`)).length >= kinds.length);
});
