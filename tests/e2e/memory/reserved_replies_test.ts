// suite: long, alone
// Many long replies at once fit a full container of 1 GiB, and clients that leave or stall free theirs.
import assert from "node:assert/strict";
import { connect, encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { hmatrix, hrows, numbered } from "../../support/data/row_commands.ts";
import { needsLinux } from "../../support/needs.ts";
import { withClients } from "../../support/servers/envelope_loads.ts";
import { anonymousPeakMib, resetPeak } from "../../support/servers/process_memory.ts";
import { useBundle } from "../../support/servers/serve_task.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";

const CONTAINER_MIB = 1024;
const KEYS = numbered("row:", 10_000);
const FIELDS = numbered("f", 500);
const VALUES = KEYS.length * FIELDS.length;
const MATRIX = hmatrix(KEYS, FIELDS);
const MATRIX_BYTES = `*2\r\n$${VALUES * 8}\r\n\r\n$${KEYS.length}\r\n\r\n`.length + VALUES * 8 +
  KEYS.length;
/** Each call, its number of clients, and the length of its reply. */
const LOADS: readonly [string[], number, number][] = [
  [MATRIX, 100, MATRIX_BYTES],
  [["VECGET", "FP32", "1000", "PREFIX", "vector:", "IDS", "\0".repeat(80_000)], 100, MATRIX_BYTES],
  [hrows(KEYS, FIELDS), 20, `*${VALUES}\r\n`.length + VALUES * "$8\r\n12345678\r\n".length],
];

async function startFull(workers: number): Promise<RunningServer> {
  useBundle();
  const server = await startServer({ workers, flags: ["--memory-limit", `${CONTAINER_MIB}mb`] });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  const filler = crypto.getRandomValues(new Uint8Array(60_000));
  const pairs = FIELDS.flatMap((name) => [name, "12345678"]);
  for (const key of KEYS) await client.command("HSET", key, ...pairs);
  await client.command("SET", "vector:0", filler.subarray(0, 4000));
  await client.command("CONFIG", "SET", "maxmemory-policy", "noeviction");
  let count = 0;
  while (plain(await client.command("SET", `filler:${count}`, filler)) === "+OK") count++;
  return server;
}

/** Reads a reply of a known length, without keeping it. */
async function readReply(port: number, request: Uint8Array, lengthBytes: number): Promise<void> {
  using connection = await Deno.connect({ hostname: "127.0.0.1", port });
  const buffer = new Uint8Array(262_144);
  for (let at = 0; at < request.length;) at += await connection.write(request.subarray(at));
  for (let total = 0; total < lengthBytes;) {
    const count = await connection.read(buffer) ?? assert.fail(`closed after ${total} bytes`);
    assert.ok(total > 0 || buffer[0] === 42, new TextDecoder().decode(buffer.subarray(0, 200)));
    total += count;
  }
}

/** Reads a reply over HTTP, without keeping it. */
async function fetchReply(port: number, call: string[]): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${port}/v1/command`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(call),
  });
  let total = 0;
  for await (const piece of response.body!) total += piece.length;
  assert.ok(total > VALUES * 8, `status ${response.status} with ${total} bytes`);
}

async function expectFit(
  server: RunningServer,
  name: string,
  count: number,
  read: () => Promise<void>,
): Promise<void> {
  resetPeak(server);

  await Promise.all(Array.from({ length: count }, read));
  const mib = Math.ceil(anonymousPeakMib(server));
  console.log(`${name}: ${mib} of ${CONTAINER_MIB} MiB`);
  assert.ok(mib < CONTAINER_MIB * 15 / 16, `${name}: ${mib} MiB`);
}

for (const workers of [1, 4]) {
  Deno.test(`long replies fit 1 GiB with --workers ${workers}`, needsLinux("/proc"), async () => {
    await using server = await startFull(workers);
    for (const [call, count, lengthBytes] of LOADS) {
      const request = encodeCommand(call);
      await expectFit(server, call[0], count, () => readReply(server.port, request, lengthBytes));
    }
    for (const call of [MATRIX, hrows(KEYS, FIELDS)]) {
      await expectFit(server, `${call[0]} over HTTP`, 16, () => fetchReply(server.httpPort, call));
    }
  });
}

Deno.test("clients that leave or do not read keep no other call waiting", async () => {
  const flags = ["--maxmemory", "64mb", "--write-timeout", "600"];
  await using server = await startServer({ workers: 2, flags });
  const request = encodeCommand(MATRIX);
  const send = (clients: { send(bytes: Uint8Array): Promise<void> }[]) =>
    Promise.all(clients.map((client) => client.send(request)));
  await withClients(server, 4, send);
  await withClients(server, 2, async (stalled) => {
    await send(stalled);
    using client = await connect(server.port, { timeoutMs: 60_000 });
    for (let i = 0; i < 2; i++) {
      const reply = await client.command(...MATRIX);
      assert.ok(Array.isArray(reply), Array.isArray(reply) ? "" : String(plain(reply)));
    }
    assert.equal(await infoNumber(client, "client_output_buffer_limit_disconnections"), 2);
  });
});
