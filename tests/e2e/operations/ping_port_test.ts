// `mayfly ping` takes its port from MAYFLY_PORT, which a container's health check relies on.

import assert from "node:assert/strict";
import { freePort, runPing, startServer } from "../../support/servers/server.ts";

Deno.test("mayfly ping takes the port from MAYFLY_PORT, unless --port is given", async () => {
  await using server = await startServer();
  const [right, wrong] = [String(server.port), String(freePort())];
  const found = await runPing([], { env: { MAYFLY_PORT: right } });
  assert.deepEqual([found.code, found.stdout], [0, "PONG\n"], found.stderr);
  const lost = await runPing([], { env: { MAYFLY_PORT: wrong } });
  assert.equal(lost.code, 1, "nobody listens there");
  const told = await runPing(["--port", right], { env: { MAYFLY_PORT: wrong } });
  assert.equal(told.code, 0, told.stderr);
});

Deno.test("mayfly and mayfly ping ignore the variables of a Kubernetes service of the same name", async () => {
  const env = { MAYFLY_PORT: "tcp://127.0.0.9:6379", MAYFLY_SERVICE_HOST: "127.0.0.9" };
  await using server = await startServer({ workers: 1, env });
  const found = await runPing(["--port", String(server.port)], { env });
  assert.deepEqual([found.code, found.stdout], [0, "PONG\n"]);
  const lost = await runPing(["--unix-socket", "/nonexistent"], { env });
  assert.match(lost.stderr, /cannot reach \/nonexistent/);
  await server.stop();
  assert.match(server.output().stderr, /MAYFLY_PORT=tcp:\S+ is ignored/);
});
