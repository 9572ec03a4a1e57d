// Shared set-up of the tests of large values.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { infoNumber, untilInfo } from "../../support/servers/server_numbers.ts";

export const MIB = 1 << 20;
export const LARGEST = 64 * MIB;
export const TIMEOUT_MS = 30_000;

export let server: RunningServer;
export let client: RespClient;
/** Pages of the one small entry that keeps each shard's page in use through all tests. */
export let pagesBefore: number;

Deno.test.beforeAll(async () => {
  server = await startServer({
    workers: 1,
    flags: ["--maxmemory", "1gb", "--max-value-bytes", "64mb", "--enable-debug-command", "yes"],
  });
  client = await connect(server.port, { timeoutMs: TIMEOUT_MS });
  pagesBefore = await infoNumber(client, "used_memory_pages");
});

Deno.test.afterAll(async () => {
  client.close();
  assert.equal(await server.stop(), 0, server.output().stderr);
});

/** Empties the store and asserts that every page came back and no block is held by anybody. */
async function assertNothingLeaks(): Promise<void> {
  assert.equal(plain(await client.command("FLUSHALL")), "+OK");
  await untilInfo(client, "pinned_blocks", 0);
  await untilInfo(client, "used_memory_pages", pagesBefore);
}

export function test(name: string, fn: () => Promise<void>): void {
  Deno.test(name, async () => {
    await fn();
    await assertNothingLeaks();
  });
}
