// Opens a shard group's JetStream streams: the replication log and the snapshots.
import type { NatsConnection } from "@nats-io/transport-node";
import type { Config } from "../../config/config.ts";
import { RECORD_BYTES_MAX } from "../../limits.ts";
import { sleep } from "../replication/sleep.ts";
import { StreamRejected } from "./jetstream_api.ts";
import { JetStreamLog } from "./jetstream_log.ts";
import { SnapshotStore } from "./snapshot_store.ts";
import { logStreamOf, snapshotStreamOf, subjectOf } from "./subjects.ts";

/** Reserved in each message for NATS headers. */
const MESSAGE_HEADER_BYTES = 1024;
/** Servers that have just started, or lost their leader, do not answer for some seconds. */
const OPEN_MS_MAX = 30_000;
const RETRY_MS = 20;

export interface GroupStreams {
  readonly log: JetStreamLog;
  /** The snapshots of any group; a migration reads those of its source. */
  snapshotStoreOf(group: number): SnapshotStore;
  /** The largest payload of a message. */
  readonly recordBytesMax: number;
}

/** Creates the streams if needed. Throws if JetStream rejects them or does not answer. */
export async function openGroupStreams(
  connection: NatsConnection,
  { clusterName: cluster, clusterGroup: ownGroup }: Config,
  warn: (text: string) => void,
): Promise<GroupStreams> {
  const { max_payload: payloadBytes = RECORD_BYTES_MAX, version = "" } = connection.info ?? {};
  const recordBytesMax = Math.min(RECORD_BYTES_MAX, payloadBytes - MESSAGE_HEADER_BYTES);
  const log = new JetStreamLog(connection, {
    stream: logStreamOf(cluster, ownGroup),
    subject: subjectOf(cluster, ownGroup, "log"),
  });
  const snapshotStoreOf = (group: number) =>
    new SnapshotStore(
      connection,
      snapshotStreamOf(cluster, group),
      subjectOf(cluster, group, "snapshot"),
      recordBytesMax,
    );
  if (isTooOld(version)) {
    warn(`NATS server ${version} can lose data in a crash: use 2.10.23 or later`);
  }
  const replicas = await retried(async () => {
    const replicas = await log.open();
    await snapshotStoreOf(ownGroup).open();
    return replicas;
  });
  if (replicas < 3) {
    warn(`the replication log has ${replicas} copy: a cluster of three NATS servers keeps three`);
  }
  return { log, snapshotStoreOf, recordBytesMax };
}

async function retried<Result>(open: () => Promise<Result>): Promise<Result> {
  const endMs = performance.now() + OPEN_MS_MAX;
  for (;; await sleep(RETRY_MS)) {
    try {
      return await open();
    } catch (error) {
      if (error instanceof StreamRejected || performance.now() > endMs) throw error;
    }
  }
}

/** Servers before 2.10.23 can lose whole streams in a crash. */
function isTooOld(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split(/[.-]/).map(Number);
  return major * 1e6 + minor * 1e3 + patch < 2_010_023;
}
