// A client that never pauses must not starve the others.
import { flood, type FloodOrder } from "../../support/clients/flood.ts";
import { connect, encodeCommand, type RespClient } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";

const MIB = 1 << 20;

/** Sends PINGs until the flood has ended. Returns how many were answered. */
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

/**
 * Repeats a flood until more than `count` PINGs are answered during one. A busy machine lowers the
 * number, because the client misses turns while it is not scheduled.
 */
async function expectAnswers(client: RespClient, count: number, order: FloodOrder): Promise<void> {
  const measure = () => answersDuring(flood(order), client);
  await until(`over ${count} answers during a flood`, measure, (seen) => seen > count, 60_000);
}

Deno.test("a client that pipelines a million commands does not starve others", async () => {
  await using server = await startServer();
  await using client = await connect(server.port);
  const request = encodeCommand(["SET", "key", "x".repeat(100)]), times = 1_000_000;
  // The flood fills more than 2,000 read buffers.
  await expectAnswers(client, 300, { port: server.port, request, times, replyBytes: 5 });
});

Deno.test("uploading or downloading a large value does not starve other clients", async () => {
  await using server = await startServer();
  await using client = await connect(server.port);
  const value = new Uint8Array(32 * MIB).fill(120), { port } = server, times = 10;
  const set = encodeCommand(["SET", "large", value]), get = encodeCommand(["GET", "large"]);
  const replyBytes = `$${value.length}\r\n`.length + value.length + 2;
  // Each value takes more than ten turns.
  await expectAnswers(client, 100, { port, request: set, times, replyBytes: 5 });
  await expectAnswers(client, 100, { port, request: get, times, replyBytes });
});
