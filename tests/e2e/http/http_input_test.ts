// The limits on WebSocket messages, with a real server.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";

async function open(port: number) {
  const socket = new WebSocket(`ws://127.0.0.1:${port}/ws`);
  const closed = new Promise<number>((resolve) => socket.onclose = ({ code }) => resolve(code));
  await new Promise((resolve) => socket.onopen = resolve);
  const ask = (text: string) =>
    new Promise<{ error?: string; result?: unknown }>((resolve) => {
      socket.onmessage = ({ data }) => resolve(JSON.parse(data));
      socket.send(text);
    });
  return { socket, closed, ask };
}

Deno.test("WebSocket messages are checked before parsing, and share the budget for bodies", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
  using client = await connect(server.port);
  const held = (isWanted: (bytes: number) => boolean) =>
    until("the held bytes", () => infoNumber(client, "http_body_bytes"), isWanted);
  const first = await open(server.httpPort);
  const deep = await first.ask(`{"command":${"[".repeat(99)}${"]".repeat(99)}}`);
  assert.match(deep.error!, /nesting is deeper/);
  const wrong = await first.ask(`{"subscribe":{"channels":["a",${"1,".repeat(200_000)}1]}}`);
  assert.match(wrong.error!, /^ERR subscribe: channels\.1: must be/);

  const message = JSON.stringify({ command: ["ECHO", "x".repeat(14_000_000)] });
  const blocked = [first];
  while (blocked.length < 6) blocked.push(await open(server.httpPort));
  for (const [i, { socket }] of blocked.entries()) {
    socket.send('{"command":["BLPOP","never",0]}');
    socket.send(message);
    if (i < 5) await held((bytes) => bytes > (i + 1) * message.length);
  }
  assert.equal(await blocked[5].closed, 1013);
  const small = await open(server.httpPort);
  assert.equal((await small.ask('{"command":["PING"]}')).result, "PONG");
  for (const { socket, closed } of [...blocked, small]) {
    socket.close();
    await closed;
  }
  await held((bytes) => bytes === 0);
});
