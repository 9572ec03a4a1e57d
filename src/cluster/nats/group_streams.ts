// Opens and maintains a shard group's JetStream streams: the replication log and the snapshots.
import type { Config } from "../../config/config.ts";
import { RECORD_BYTES_MAX } from "../../limits.ts";
import { LOG_SHARE, type StorageUsage } from "../migration/group_snapshots.ts";
import { sleep } from "../../runtime/sleep.ts";
import { ChunkStream } from "./chunk_stream.ts";
import { CODE, hasCode, type JetStream } from "./jetstream_api.ts";
import { JetStreamLog } from "./jetstream_log.ts";
import { ManagedStream, REPLICAS, StreamRejected } from "./managed_stream.ts";
import { SnapshotStore } from "./snapshot_store.ts";
import type { Copies } from "./stream_copies.ts";
import { logStreamOf, snapshotStreamOf, subjectOf } from "./subjects.ts";
import type { TablePlace } from "./table_chunks.ts";

/** Reserved in each message for NATS headers. */
const MESSAGE_HEADER_BYTES = 1024;
/** Servers that have just started, or lost their leader, do not answer for some seconds. */
const OPEN_MS_MAX = 30_000;
const RETRY_MS = 100;
/**
 * How often to ask for three replicas before accepting one. NATS servers that start together have a
 * leader before it knows all of them.
 */
const PEER_ATTEMPTS_MAX = 40;

type StreamConfig = Pick<Config, "clusterName" | "clusterGroup" | "clusterMaxBytes">;
type ServerLog = (level: "info" | "warning", text: string) => void;

export class GroupStreams {
  readonly log: JetStreamLog;
  readonly snapshots: SnapshotStore;
  /** The largest payload of a message. */
  readonly recordBytesMax: number;
  readonly #jetStream: JetStream;
  readonly #logStream: ManagedStream;
  readonly #snapshotStream: ManagedStream;
  readonly #cluster: string;
  readonly #serverLog: ServerLog;
  #restoring: Promise<void> | null = null;

  constructor(jetStream: JetStream, config: StreamConfig, serverLog: ServerLog) {
    const { clusterName: cluster, clusterGroup: group, clusterMaxBytes: bytesMax } = config;
    const payloadBytes = jetStream.connection.info?.max_payload ?? RECORD_BYTES_MAX;
    const share = (part: number) => bytesMax === null ? null : Math.floor(bytesMax * part);
    const log = { stream: logStreamOf(cluster, group), subject: subjectOf(cluster, group, "log") };
    const stream = snapshotStreamOf(cluster, group),
      subject = subjectOf(cluster, group, "snapshot");
    const restore = () => this.#restore();
    this.#jetStream = jetStream;
    this.#cluster = cluster;
    this.#serverLog = serverLog;
    this.recordBytesMax = Math.min(RECORD_BYTES_MAX, payloadBytes - MESSAGE_HEADER_BYTES);
    this.#logStream = new ManagedStream(jetStream, log, share(LOG_SHARE));
    this.#snapshotStream = new ManagedStream(
      jetStream,
      { stream, subject: `${subject}.>` },
      share(1 - LOG_SHARE),
    );
    this.log = new JetStreamLog(jetStream, log, restore);
    const chunks = new ChunkStream(jetStream, stream, this.recordBytesMax);
    this.snapshots = new SnapshotStore(chunks, subject, restore);
  }

  /** Returns where any group of the cluster stores the files of its tables. */
  tablePlaceOf(group: number): TablePlace {
    const stream = snapshotStreamOf(this.#cluster, group);
    return {
      chunks: new ChunkStream(this.#jetStream, stream, this.recordBytesMax),
      subject: `${subjectOf(this.#cluster, group, "snapshot")}.table`,
    };
  }

  /**
   * Creates the streams if needed, and returns their lowest number of copies. Throws if JetStream
   * rejects them or does not answer.
   */
  async open(): Promise<number> {
    const { errors } = this.#jetStream;
    const endMs = performance.now() + OPEN_MS_MAX;
    for (let peerAttempts = 0;; await sleep(RETRY_MS)) {
      try {
        return await this.#open(peerAttempts < PEER_ATTEMPTS_MAX);
      } catch (error) {
        if (hasCode(error, CODE.noPeers) && peerAttempts++ < PEER_ATTEMPTS_MAX) continue;
        if (error instanceof StreamRejected || performance.now() > endMs) throw error;
        errors.report("open the streams", error);
      }
    }
  }

  async #open(needsPeers: boolean): Promise<number> {
    let replicas = REPLICAS;
    for (const stream of [this.#logStream, this.#snapshotStream]) {
      const info = await stream.ensure(needsPeers);
      replicas = Math.min(replicas, info.config.num_replicas);
      await stream.raiseLimit(info)
        .catch((error) => this.#jetStream.errors.report("apply --cluster-max-bytes", error));
    }
    return replicas;
  }

  /** Returns the lowest numbers of copies among the streams. Throws on failure. */
  async copies(): Promise<Copies> {
    const counts = await Promise.all([this.#logStream.copies(), this.#snapshotStream.copies()]);
    return {
      configured: Math.min(...counts.map(({ configured }) => configured)),
      current: Math.min(...counts.map(({ current }) => current)),
    };
  }

  /** Reads the storage usage, and adds missing replicas. For the primary. Throws on failure. */
  async usage(): Promise<StorageUsage> {
    const [log, snapshots, account] = await Promise.all([
      this.#logStream.ensure(),
      this.#snapshotStream.ensure(),
      this.#jetStream.queries.getAccountInfo().catch((error) => {
        this.#jetStream.errors.report("read the account's limits", error);
        return null;
      }),
    ]);
    for (
      const [stream, info] of [[this.#logStream, log], [this.#snapshotStream, snapshots]] as const
    ) {
      stream.raiseReplicas(info).then(
        (isRaised) =>
          isRaised && this.#serverLog("info", `${info.config.name} now has ${REPLICAS} copies`),
        (error) => this.#jetStream.errors.report(`add copies of ${info.config.name}`, error),
      );
    }
    const { num_replicas: replicas, max_bytes: logBytesMax } = log.config;
    const tier = account?.tiers?.[replicas === 1 ? "R1" : "R3"];
    const { storage = 0, limits } = tier ?? account ?? {}, limit = limits?.max_storage ?? -1;
    // Usage includes all replicas. The limit of a tier is per replica.
    const freeBytes = (limit * (tier === undefined ? 1 : replicas) - storage) / replicas;
    const { config: { max_bytes: snapshotsBytesMax }, state } = snapshots;
    return {
      snapshotsFreeBytes: snapshotsBytesMax > 0 ? snapshotsBytesMax - state.bytes : Infinity,
      logBytes: log.state.bytes,
      logRecords: log.state.messages,
      logBytesMax: logBytesMax > 0 ? logBytesMax : Infinity,
      freeBytes: limit > 0 ? freeBytes : Infinity,
    };
  }

  /** Recreates the missing streams. Called when JetStream does not find one. */
  #restore(): Promise<void> {
    return this.#restoring ??= Promise.all([
      this.#logStream.ensure(),
      this.#snapshotStream.ensure(),
    ])
      .then(
        () =>
          this.#serverLog(
            "warning",
            "a stream of the shard group was lost and has been created again",
          ),
        (error) => this.#jetStream.errors.report("create the lost streams", error),
      ).finally(() => this.#restoring = null);
  }
}
