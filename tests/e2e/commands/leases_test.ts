// Leases on a real server: waiting and disconnecting clients, on every protocol and worker.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { untilInfo } from "../../support/servers/server_numbers.ts";

/** State, value and token. */
async function getLease(client: RespClient, ...args: string[]): Promise<[string, unknown, string]> {
  const reply = plain(await client.command("GETLEASE", ...args)) as unknown[];
  return [String(reply[0]), reply[1], String(reply[2])];
}

async function askOverSocket(server: RunningServer, command: readonly string[]): Promise<unknown> {
  const socket = new WebSocket(`ws://127.0.0.1:${server.httpPort}/ws`);
  await new Promise((resolve) => socket.onopen = resolve);
  const answer = new Promise<unknown>((resolve) => {
    socket.onmessage = ({ data }) => resolve(JSON.parse(data));
  });
  socket.send(JSON.stringify({ id: 1, command }));
  const { result } = await answer as { result: unknown };
  const closed = new Promise((resolve) => socket.onclose = resolve);
  socket.close();
  await closed;
  return result;
}

Deno.test("TCP, HTTP and WebSocket clients receive the value that the lease holder computes", async () => {
  await using server = await startServer({ workers: 2 });
  using holder = await connect(server.port);
  const clients = await Promise.all(Array.from({ length: 6 }, () => connect(server.port)));
  const [state, , token] = await getLease(holder, "q", "LEASE", "600000");
  assert.equal(state, "lease");
  const waits = clients.map((client) => getLease(client, "q", "WAIT", "20000"));
  const url = `http://127.0.0.1:${server.httpPort}/v1/keys/q?lease=&wait=20000`;
  const overHttp = fetch(url),
    overSocket = askOverSocket(server, ["GETLEASE", "q", "WAIT", "20000"]);
  await untilInfo(holder, "blocked_clients", clients.length + 2);
  assert.equal(plain(await holder.command("SET", "q", "answer", "LEASE", token)), "+OK");
  for (const wait of waits) assert.deepEqual((await wait).slice(0, 2), ["hit", "answer"]);
  assert.equal(await (await overHttp).text(), "answer");
  assert.deepEqual(await overSocket, ["hit", "answer", 0, -1]);
  for (const client of clients) client.close();
});

Deno.test("a lease skips clients that have disconnected, on every protocol", async () => {
  await using server = await startServer({ workers: 2 });
  using control = await connect(server.port);
  using last = await connect(server.port);
  const holder = await connect(server.port), gone = await connect(server.port);
  assert.equal((await getLease(holder, "q", "TIED", "LEASE", "600000"))[0], "lease");
  const url = `http://127.0.0.1:${server.httpPort}/v1/keys/q?lease=&wait=20000`;
  const leaving = new AbortController(), request = fetch(url, { signal: leaving.signal });
  const left = [request, getLease(gone, "q", "WAIT", "20000")].map((wait) => wait.catch(() => {}));
  await untilInfo(control, "blocked_clients", 2);
  const wait = getLease(last, "q", "WAIT", "20000");
  await untilInfo(control, "blocked_clients", 3);
  leaving.abort();
  gone.close();
  await Promise.all(left);
  await untilInfo(control, "blocked_clients", 1);
  holder.close();
  assert.equal((await wait)[0], "lease");
});
