// Server CPU per delivered message for PUBLISH to 1, 50 and 1,000 subscribers.
import { ReplyScanner } from "../../../src/cli/client/reply_scanner.ts";
import { Listeners } from "../load/listeners.ts";
import { readReplies } from "../../../src/cli/client/closed_loop.ts";
import { writeAll } from "../../../src/cli/client/socket.ts";
import { type LoadConnection, openSocket } from "../load/load_connection.ts";
import type { RunningServer } from "../servers/peers.ts";
import { request } from "../load/request_loader.ts";
import { type Bench, measured, withServer, type WorkloadGroup } from "./workload.ts";

const SUBSCRIBERS = [1, 50, 1000];
const PIPELINE = 16;
const CHANNEL = "news";
const MESSAGE = "x".repeat(64);
/**
 * The limit on undelivered bytes, because servers disconnect a subscriber that falls far behind.
 */
const BEHIND_BYTES_MAX = 16 << 20;
const READ_BYTES = 64 * 1024;
const encoder = new TextEncoder();

export const MESSAGE_GROUP: WorkloadGroup = {
  name: "messages",
  summary: "PUBLISH of 64 bytes to 1, 50 and 1,000 subscribers, 16 requests per batch and one at " +
    "a time, one worker; CPU is per delivered message",
  run: async (bench) => {
    for (let run = 1; run <= bench.sizes.runs; run++) {
      for (const peer of bench.peers) {
        if (peer.protocol !== "resp") continue;
        await withServer(bench, peer, "messages", { workers: 1 }, async (server) => {
          const subscribers = new Listeners();
          let count = 0;
          try {
            for (const wanted of SUBSCRIBERS) {
              for (; count < wanted; count++) {
                await subscribers.add(server.port, request(["SUBSCRIBE", CHANNEL]));
              }
              for (const pipeline of [PIPELINE, 1]) {
                await publish(bench, server, subscribers, { run, count, pipeline });
              }
            }
          } finally {
            subscribers.close();
          }
        });
      }
    }
  },
};

async function publish(
  bench: Bench,
  server: RunningServer,
  subscribers: Listeners,
  { run, count, pipeline }: { run: number; count: number; pipeline: number },
): Promise<void> {
  const socket = await openSocket(server.port);
  const scanner = new ReplyScanner("resp", -1);
  const connection: LoadConnection = { socket, scanner, readBuffer: new Uint8Array(READ_BYTES) };
  const batch = encoder.encode(request(["PUBLISH", CHANNEL, MESSAGE]).repeat(pipeline));
  const deliveryBytes = request(["message", CHANNEL, MESSAGE]).length * count;
  const before = subscribers.receivedBytes;
  const send = async (seconds: number) => {
    const endMs = performance.now() + seconds * 1000;
    let messages = 0;
    do {
      await writeAll(socket, batch);
      await readReplies(connection, pipeline);
      messages += pipeline;
      await subscribers.received(before + sent * deliveryBytes - BEHIND_BYTES_MAX);
      sent += pipeline;
    } while (performance.now() < endMs);
    await subscribers.received(before + sent * deliveryBytes);
    return messages;
  };
  let sent = 0;
  try {
    await send(bench.sizes.warmSeconds);
    const startMs = performance.now();
    const [messages, used] = await measured(server, () => send(bench.sizes.seconds));
    const seconds = (performance.now() - startMs) / 1000;
    if (scanner.errors > 0) throw new Error(`PUBLISH got "${scanner.firstError}"`);
    bench.record({
      run,
      group: "messages",
      workload: `messages ${count}${pipeline === 1 ? ", one at a time" : ""}`,
      server: server.peer.name,
      driver: "generator",
      figures: {
        throughputPerS: messages / seconds,
        cpuUsPerOp: used.cpuUs / (messages * count),
        stealPercent: used.stealPercent,
      },
    });
  } finally {
    socket.close();
  }
}
