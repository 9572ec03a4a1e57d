// suite: long, alone
// Group commit under `always`: concurrent writes share syncs, over both TCP and HTTP.
import assert from "node:assert/strict";
import { needsUnix } from "../support/needs.ts";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { connect, encodeCommand, type RespClient } from "../support/clients/resp_client.ts";
import { infoNumber } from "../support/servers/server_numbers.ts";
import { startServer } from "../support/servers/server.ts";

const CLIENTS = 50;
const ROUNDS = 20;
/**
 * The minimum average of writes per sync. About 25 were measured, against 2 to 7 over HTTP without
 * group commit.
 */
const SHARE_MIN = 8;

/**
 * Runs rounds in which every client sends one write and waits for its reply. Returns the number of
 * syncs.
 */
async function syncsOf(
  client: RespClient,
  pid: number,
  port: number,
  request: (id: number) => Uint8Array,
): Promise<number> {
  const sockets: Deno.TcpConn[] = [];
  for (let id = 0; id < CLIENTS; id++) {
    const socket = await Deno.connect({ hostname: "127.0.0.1", port });
    socket.setNoDelay(true);
    sockets.push(socket);
  }
  const before = await infoNumber(client, "log_syncs"), reply = new Uint8Array(1024);
  for (let round = 0; round < ROUNDS; round++) {
    // All requests are ready at the same moment, however slowly this process sends them.
    Deno.kill(pid, "SIGSTOP");
    await Promise.all(sockets.map((socket, id) => socket.write(request(id))));
    Deno.kill(pid, "SIGCONT");
    for (const socket of sockets) assert.ok(await socket.read(reply) !== null);
  }
  for (const socket of sockets) socket.close();
  return await infoNumber(client, "log_syncs") - before;
}

Deno.test("concurrent writes share their syncs", needsUnix("SIGSTOP"), async () => {
  using data = new DataDirectory();
  await using server = await startServer({ workers: 1, flags: data.flags("always") });
  using client = await connect(server.port);
  const writes = CLIENTS * ROUNDS;
  const overTcp = await syncsOf(
    client,
    server.pid,
    server.port,
    (id) => encodeCommand(["SET", `key${id}`, "value"]),
  );
  assert.ok(
    overTcp > 0 && overTcp * SHARE_MIN <= writes,
    `${overTcp} syncs for ${writes} writes over TCP`,
  );
  const overHttp = await syncsOf(client, server.pid, server.httpPort, (id) => {
    const body = JSON.stringify({ key: `key${id}`, value: "value" });
    return new TextEncoder().encode(
      "POST /put HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n" +
        `Content-Length: ${body.length}\r\n\r\n${body}`,
    );
  });
  assert.ok(
    overHttp > 0 && overHttp * SHARE_MIN <= writes,
    `${overHttp} syncs for ${writes} writes over HTTP`,
  );
});
