// A client that never pauses must not starve the others.
import assert from "node:assert/strict";
import { flood } from "../../support/clients/flood.ts";
import { connect, encodeCommand, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

const MIB = 1 << 20;

/** Calls until the flood has ended; gives how often it was answered meanwhile. */
async function answersDuring(flooding: Promise<void>, client: RespClient): Promise<number> {
  let isOver = false, answers = 0;
  const ended = flooding.finally(() => isOver = true);
  while (!isOver) {
    await client.command("PING");
    answers++;
  }
  await ended;
  return answers;
}

Deno.test("a client that pipelines a million commands does not starve others", async () => {
  await using server = await startServer();
  await using client = await connect(server.port);
  const request = encodeCommand(["SET", "key", "x".repeat(100)]), times = 1_000_000;
  const replyBytes = "+OK\r\n".length;
  const answers = await answersDuring(
    flood({ port: server.port, request, times, replyBytes }),
    client,
  );
  // It has more than 2,000 buffers full to send.
  assert.ok(answers > 300, `${answers} answers during a million SETs`);
});

Deno.test("uploading or downloading a large value does not starve other clients", async () => {
  await using server = await startServer();
  await using client = await connect(server.port);
  const value = new Uint8Array(32 * MIB).fill(120);
  const set = encodeCommand(["SET", "large", value]), times = 10;
  const port = server.port;
  const coming = await answersDuring(flood({ port, request: set, times, replyBytes: 5 }), client);
  const get = encodeCommand(["GET", "large"]);
  const replyBytes = `$${value.length}\r\n`.length + value.length + 2;
  const going = await answersDuring(flood({ port, request: get, times, replyBytes }), client);
  // Each value takes more than ten turns.
  assert.ok(
    coming > 100 && going > 100,
    `${coming} answers beside 10 SETs, ${going} beside 10 GETs`,
  );
});
