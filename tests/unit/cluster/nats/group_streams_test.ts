// How many copies the streams of a new shard group get.
import assert from "node:assert/strict";
import { JetStreamApiError, type StreamConfig } from "@nats-io/jetstream";
import { GroupStreams } from "../../../../src/cluster/nats/group_streams.ts";
import { CODE, type JetStream } from "../../../../src/cluster/nats/jetstream_api.ts";

Deno.test("GroupStreams.open() waits for a NATS server that is still joining", async () => {
  const reject = (code: number) =>
    Promise.reject(new JetStreamApiError({ code: 400, err_code: code, description: "" }));
  let refusals = 2;
  const streams = {
    info: () => reject(CODE.streamNotFound),
    add: (config: StreamConfig) =>
      config.num_replicas > 1 && refusals-- > 0
        ? reject(CODE.noPeers)
        : Promise.resolve({ config }),
  };
  const connection = { status: () => [] };
  const jetStream = { connection, manager: { streams } } as unknown as JetStream;
  const config = { clusterName: "main", clusterGroup: 1, clusterMaxBytes: null };
  assert.equal(await new GroupStreams(jetStream, config, assert.fail).open(), 3);
});
