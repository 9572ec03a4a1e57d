// Shared set-up of the tests of several workers.
import assert from "node:assert/strict";
import { connect, type RespClient } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

export const WORKERS = 2;

export let server: RunningServer;
/** Enough connections that both workers have some, but once in 2^38. */
export let pool: RespClient[];

Deno.test.beforeAll(async () => {
  server = await startServer({ workers: WORKERS, flags: ["--maxmemory", "1gb"] });
  pool = await Promise.all(Array.from({ length: 40 }, () => connect(server.port)));
});

Deno.test.afterAll(async () => {
  for (const client of pool) client.close();
  assert.equal(await server.stop(), 0, server.output().stderr);
});
