// Requests that NATS never answers, whose timeouts a node does not wait for.
import assert from "node:assert/strict";
import { JetStreamApiError } from "@nats-io/jetstream";
import { encodeJson } from "../../../../src/cluster/bigint_json.ts";
import { ClusterBus } from "../../../../src/cluster/nats/cluster_bus.ts";
import { CODE, type JetStream } from "../../../../src/cluster/nats/jetstream_api.ts";
import { JetStreamLog } from "../../../../src/cluster/nats/jetstream_log.ts";
import { ManagedStream } from "../../../../src/cluster/nats/managed_stream.ts";
import { UNKNOWN } from "../../../../src/cluster/replication/replication_log.ts";

const NAMES = { stream: "log", subject: "log" };
const INFO = {
  config: { num_replicas: 3 },
  cluster: { leader: "n0" },
  state: { first_seq: 0, last_seq: 0, messages: 0 },
};
const lost = () => new Promise<never>(() => {});

/** Returns a JetStream that answers only queries, the first with `firstAnswer`. It reconnects once. */
function createJetStream(firstAnswer: () => Promise<never>): JetStream {
  let queries = 0;
  const streams = {
    add: lost,
    info: () => queries++ === 0 ? firstAnswer() : Promise.resolve(INFO),
  };
  const connection = { request: lost, status: () => [{ type: "reconnect" }] };
  return { connection, manager: { streams }, queries: { streams } } as unknown as JetStream;
}

Deno.test("append() ends with its connection, and inspect() repeats a lost query", async () => {
  const log = new JetStreamLog(createJetStream(lost), NAMES, lost);
  assert.equal(await log.append(0, new Uint8Array(1)), UNKNOWN);
  assert.deepEqual(await log.inspect(0), { first: 0, last: 0, record: null });
});

Deno.test("ensure() finds a stream that another node has created at the same time", async () => {
  const error = new JetStreamApiError({
    code: 404,
    err_code: CODE.streamNotFound,
    description: "",
  });
  const stream = new ManagedStream(createJetStream(() => Promise.reject(error)), NAMES, null);
  assert.equal(await stream.ensure(), INFO);
});

Deno.test("a migration's request ends when its group has a new primary", async () => {
  type Options = { callback(error: null, message: object): void };
  const subscriptions = new Map<string, Options>();
  const connection = { request: lost, subscribe: subscriptions.set.bind(subscriptions) };
  const bus = new ClusterBus(connection as never, "main", 1, null as never);
  const beat = (group: number, number: number) =>
    subscriptions.get("mayfly.main.*.beat")!.callback(null, {
      subject: `mayfly.main.${group}.beat`,
      data: encodeJson({ role: "primary", last: { epoch: { number } } }),
    });
  bus.listen({ onHeartbeat() {} } as never);
  const response = bus.request(2, { type: "cancel", id: "a", from: 1 });
  for (const [group, epoch] of [[2, 1], [2, 1], [3, 1], [3, 2]]) beat(group, epoch);
  const waiting = new Promise((resolve) => setTimeout(resolve, 0, "waiting"));
  assert.equal(await Promise.race([response, waiting]), "waiting");
  beat(2, 2);
  assert.equal(await response, null);
});
