// suite: long
// A snapshot's download leaves time for the other sockets of its thread.
import assert from "node:assert/strict";
import { connectNats } from "../../../src/cluster/nats/connection.ts";
import { NatsErrorLog } from "../../../src/cluster/nats/error_log.ts";
import { createTransferRunner } from "../../../src/cluster/nats/transfer_connection.ts";
import { openJetStream } from "../../../src/cluster/nats/jetstream_api.ts";
import { StreamConsumer } from "../../../src/cluster/nats/stream_consumer.ts";
import type { Config } from "../../../src/config/config.ts";
import { Backoff } from "../../../src/runtime/backoff.ts";
import { sleep } from "../../../src/runtime/sleep.ts";
import { countCalls } from "../../support/call_counts.ts";
import { needs } from "../../support/needs.ts";
import { NatsServers } from "../../support/servers/nats_servers.ts";

const CHUNKS = 2000;
const CHUNK_BYTES = 32_000;

const OPTIONS = { ...needs("nats-server"), sanitizeOps: false, sanitizeResources: false };

Deno.test(
  "the main connection gets answers while a transfer has data waiting",
  OPTIONS,
  async () => {
    assert.equal(await countCalls(Backoff.prototype, "restAfter", () => checkDownload(false)), 0);
  },
);

Deno.test("a transfer that gives way rests, and still gets all its data", OPTIONS, async () => {
  assert.ok(await countCalls(Backoff.prototype, "restAfter", () => checkDownload(true)) > 0);
});

async function checkDownload(givesWay: boolean): Promise<void> {
  await using servers = await NatsServers.start();
  const config = {
    cluster: servers.urls,
    clusterCredentials: null,
    clusterTlsCaFile: null,
    clusterTlsCertFile: null,
  } as unknown as Config;
  const errors = new NatsErrorLog(() => {});
  const options = { config, errors, readFile: Deno.readFileSync, info() {} };
  const main = await connectNats(options);
  const jetStream = await openJetStream(main, null, errors);
  await jetStream.manager.streams.add({ name: "chunks" });
  for (let i = 0; i < CHUNKS; i++) {
    await main.request("chunks", new Uint8Array(CHUNK_BYTES), { timeout: 30_000 });
  }

  let received = 0;
  const download = createTransferRunner(main, options)(async (connection) => {
    const range = { stream: "chunks", subject: "chunks", from: 1 };
    const consumer = new StreamConsumer({ ...jetStream, connection }, range);
    const sleeper = new Int32Array(new SharedArrayBuffer(4));
    for (; received < CHUNKS; received++) {
      assert.notEqual(await consumer.next(), null);
      // Being slower than the server keeps the socket readable.
      Atomics.wait(sleeper, 0, 0, 1);
    }
    consumer.stop();
  }, () => givesWay);
  let chunksPerAnswerMax = 0;
  while (received < CHUNKS) {
    // Let the main connection become idle, so that its answer needs a poll.
    await sleep(20);
    const before = received;
    await main.flush();
    chunksPerAnswerMax = Math.max(chunksPerAnswerMax, received - before);
  }
  await download;
  assert.ok(chunksPerAnswerMax < CHUNKS / 5, `an answer waited for ${chunksPerAnswerMax} chunks`);
  await main.close();
}
