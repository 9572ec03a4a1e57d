// Shared set-up of the tests of a full server.
import assert from "node:assert/strict";
import { memoryFull } from "../../../src/protocol/error_replies.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { readInfo, untilInfo } from "../../support/servers/server_numbers.ts";

export const MIB = 1 << 20;
export const MAXMEMORY = 16 * MIB;
export const OOM = `-${memoryFull(false)}`;

let server: RunningServer;
export let client: RespClient;

Deno.test.beforeAll(async () => {
  server = await startServer({
    workers: 1,
    flags: ["--maxmemory", String(MAXMEMORY), "--maxmemory-policy", "noeviction"],
  });
  client = await connect(server.port, { timeoutMs: 30_000 });
});

Deno.test.afterAll(async () => {
  client.close();
  assert.equal(await server.stop(), 0, server.output().stderr);
});

/** Sets keys `prefix:0` and on until one is refused; gives how many were stored. */
export async function fill(prefix: string, value: Uint8Array): Promise<number> {
  const group = 500, countMax = 1_000_000;
  for (let from = 0; from < countMax; from += group) {
    const replies = await client.pipeline(
      Array.from({ length: group }, (_, i) => ["SET", `${prefix}:${from + i}`, value]),
    );
    const refused = replies.map(plain).findIndex((reply) => reply !== "+OK");
    if (refused < 0) continue;
    assert.equal(plain(replies[refused]!), OOM);
    // A later one may still fit into another shard's rest; all that were told OK must be there.
    return from + replies.filter((reply) => plain(reply) === "+OK").length;
  }
  assert.fail(`${countMax} values of ${value.length} bytes fit into ${MAXMEMORY} bytes`);
}

export async function assertWithinLimit(): Promise<void> {
  const info = await readInfo(client);
  // The index grows with the entries that still fit into free slots, also past the limit.
  assert.ok(
    info.number("used_memory") <= MAXMEMORY * 1.01,
    `used_memory ${info.text("used_memory")}`,
  );
}

export async function empty(): Promise<void> {
  assert.equal(plain(await client.command("FLUSHALL")), "+OK");
  await untilInfo(client, "pinned_blocks", 0);
}
