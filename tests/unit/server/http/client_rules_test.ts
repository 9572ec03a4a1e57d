// HTTP requests and WebSocket clients follow the rules of TCP clients: value size, idle timeout, permissions, CLIENT KILL.
import assert from "node:assert/strict";
import { registerClientAnswers } from "../../../../src/commands/connection/client_requests.ts";
import { registerUserAnswers } from "../../../../src/commands/connection/user_answers.ts";
import { UNBLOCKED_BY_ROLE } from "../../../../src/protocol/error_replies.ts";
import { commandProblem } from "../../../../src/server/http/problem.ts";
import { HttpPath } from "../../../support/engine/http_path.ts";
import { until } from "../../../support/polling.ts";

const as = (user: string) => ({ authorization: `Basic ${btoa(`${user}:pw`)}` });

async function result(http: HttpPath, ...command: string[]): Promise<unknown> {
  return (await (await http.post("/v1/command", command)).json()).result;
}

async function connect(http: HttpPath, query = "") {
  const listener = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    (request, client) => http.service.handle(request, client),
  );
  const socket = new WebSocket(`ws://127.0.0.1:${listener.addr.port}/ws${query}`);
  const messages: Record<string, unknown>[] = [];
  const closed = new Promise<number>((resolve) => socket.onclose = ({ code }) => resolve(code));
  socket.onmessage = ({ data }) => messages.push(JSON.parse(data));
  await new Promise((resolve) => socket.onopen = resolve);
  const next = async () => {
    await until("a message", () => messages.length > 0, Boolean);
    return messages.shift()!;
  };
  const ask = (message: object) => (socket.send(JSON.stringify(message)), next());
  return {
    closed,
    next,
    ask,
    run: (...command: string[]) => ask({ command }),
    async [Symbol.asyncDispose]() {
      socket.close();
      await closed;
      http.service.stop();
      await listener.shutdown();
    },
  };
}

Deno.test("--max-value-bytes applies to JSON commands and entries, in bytes", async () => {
  const http = new HttpPath(), fits = "ä".repeat(50);
  http.services.settings.valueBytesMax = 100;
  await using client = await connect(http);
  for (const value of [`${fits}x`, { base64: btoa("x".repeat(101)) }]) {
    const entries = [{ key: "a", value: "1" }, { key: "b", value }];
    assert.equal((await http.post("/v1/mset", { entries })).status, 413);
    const commands = [["SET", "a", "1"], ["HSET", "b", "f", value]];
    assert.equal((await http.post("/v1/command", commands)).status, 413);
    await client.run("MULTI");
    await client.run("SET", "a", "1");
    assert.match(String((await client.ask({ command: commands[1] })).error), /--max-value-bytes/);
    assert.match(String((await client.run("EXEC")).error), /^EXECABORT/);
  }
  assert.equal(await result(http, "DBSIZE"), 0);
  assert.equal(await result(http, "SET", "a", fits), "OK");
});

Deno.test("/ws?db= selects the database, and needs credentials in the request", async () => {
  const http = new HttpPath();
  await using client = await connect(http, "?db=2");
  await client.run("SET", "k", "two");
  assert.equal(await (await http.request("/v1/keys/k?db=2")).text(), "two");
  const guarded = new HttpPath({ password: "secret" }), headers = { upgrade: "websocket" };
  assert.equal((await guarded.request("/ws?db=2", { headers })).status, 400);
});

Deno.test("a blocked WebSocket client is not idle", async () => {
  const http = new HttpPath(), { sessions, settings } = http.services;
  await using client = await connect(http);
  const [session] = sessions.values(), reply = client.run("BLPOP", "jobs", "0");
  await until("the client is blocked", () => session.isWaiting, Boolean);
  settings.idleTimeoutS = 60;
  session.lastCommandAtMs -= 61_000;
  http.service.sweep();
  assert.equal(session.isClosing, false);
  await result(http, "RPUSH", "jobs", "a");
  assert.deepEqual(await reply, { result: ["jobs", "a"] });
  http.service.sweep();
  assert.equal(session.isClosing, false);
});

Deno.test("the stats feed needs the permission for STATS or INFO, and the dashboard for INFO", async () => {
  const users = "user stats on >pw +stats\nuser info on >pw +info\nuser none on >pw +get";
  for (const user of ["stats", "info", "none"]) {
    await using client = await connect(new HttpPath({ users }));
    await client.run("AUTH", user, "pw");
    if (user !== "info") {
      assert.match(String((await client.ask({ subscribe: "dashboard" })).error), /^NOPERM/);
    }
    const reply = await client.ask({ subscribe: "stats" });
    if (user === "none") assert.match(String(reply.error), /^NOPERM .*'stats'/);
    else assert.ok("stats" in await client.next(), user);
  }
});

Deno.test("CLIENT TRACKING in an HTTP request says that it needs a connection", async () => {
  const response = await new HttpPath().post("/v1/command", ["CLIENT", "TRACKING", "on"]);
  assert.equal(response.status, 400);
  assert.match((await response.json()).detail, /needs a connection/);
});

Deno.test("a blocked HTTP request is a client until its wait ends", async () => {
  const http = new HttpPath({ users: "user app on >pw ~* +@all" }), { sessions } = http.services;
  registerClientAnswers(http.services.bus, http.services);
  registerUserAnswers(http.services);
  const endings: [number, () => Promise<unknown>][] = [
    [200, () => result(http, "RPUSH", "jobs", "a")],
    [503, () => result(http, "CLIENT", "KILL", "USER", "app")],
    [403, () => result(http, "ACL", "DELUSER", "app")],
  ];
  for (const [status, end] of endings) {
    const response = http.post("/v1/command", ["BLPOP", "jobs", 0], as("app"));
    await until("the request is blocked", () => sessions.size === 1, Boolean);
    assert.match(String(await result(http, "CLIENT", "LIST")), /flags=b .*user=app/);
    await end();
    assert.equal((await response).status, status);
    assert.equal(sessions.size, 0);
  }
  await result(http, "RPUSH", "jobs", "b");
  assert.equal(await result(http, "LLEN", "jobs"), 1);
});

Deno.test("a wait that a failover ends gets 503, so that the client retries", () => {
  assert.equal(commandProblem(UNBLOCKED_BY_ROLE).status, 503);
});

Deno.test("the OpenAPI document lists the failures of the pipeline, and ?db=", async () => {
  const { paths } = await (await new HttpPath().request("/openapi.json")).json();
  for (const path of ["/v1/mget", "/v1/mset", "/v1/delete", "/v1/command"]) {
    const { responses, parameters } = paths[path].post;
    for (const status of [400, 401, 403, 413, 415, 503]) assert.ok(status in responses, path);
    assert.equal(parameters[0].name, "db");
  }
  assert.ok(400 in paths["/v1/keys/{key}"].get.responses && 409 in paths["/get"].get.responses);
  assert.ok(!(401 in paths["/healthz"].get.responses));
});
