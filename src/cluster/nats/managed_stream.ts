// Creates one of a shard group's streams, and restores it and its three replicas when they are
// lost.
import {
  DiscardPolicy,
  JetStreamApiError,
  RetentionPolicy,
  StorageType,
  type StreamInfo,
} from "@nats-io/jetstream";
import { CODE, hasCode, type JetStream, type StreamNames } from "./jetstream_api.ts";
import { type Copies, copiesOf, hasLeader } from "./stream_copies.ts";

export const REPLICAS = 3;
const DESCRIPTION = "mayfly shard group";
/** JetStream's status for a temporary condition, such as an election. */
const UNAVAILABLE = 503;
const CREATION_POLL_MS = 250;

/** JetStream will not create the stream, so retrying is pointless. */
export class StreamRejected extends Error {}

export class ManagedStream {
  readonly #jetStream: JetStream;
  readonly #names: StreamNames;
  readonly #bytesMax: number | null;

  constructor(jetStream: JetStream, names: StreamNames, bytesMax: number | null) {
    this.#jetStream = jetStream;
    this.#names = names;
    this.#bytesMax = bytesMax;
  }

  /**
   * Creates the stream if it does not exist. If too few servers are available, it gets one replica,
   * or with `needsPeers` the error is thrown.
   */
  async ensure(needsPeers: boolean = false): Promise<StreamInfo> {
    const { streams } = this.#jetStream.manager;
    // A create request is slow even if the stream exists.
    return await streams.info(this.#names.stream).catch((error) => {
      if (!hasCode(error, CODE.streamNotFound)) throw error;
      return this.#create(REPLICAS, needsPeers);
    });
  }

  /** Throws on failure. */
  async copies(): Promise<Copies> {
    return copiesOf(await this.#jetStream.queries.streams.info(this.#names.stream));
  }

  /**
   * Raises the stream's size limit to the configured one, or sets it if an unlimited stream is at
   * most half that size. A lower limit could make JetStream delete records.
   */
  async raiseLimit({ config: { max_bytes: current }, state }: StreamInfo): Promise<void> {
    const wanted = this.#bytesMax;
    if (wanted === null || (current < 0 ? state.bytes * 2 > wanted : current >= wanted)) return;
    await this.#jetStream.manager.streams.update(this.#names.stream, { max_bytes: wanted });
  }

  /** Raises the stream's replica count if it is too low. Returns whether it did. */
  async raiseReplicas({ config }: StreamInfo): Promise<boolean> {
    const { manager, connection } = this.#jetStream;
    if (config.num_replicas >= REPLICAS || !connection.info?.cluster) return false;
    await manager.streams.update(this.#names.stream, { num_replicas: REPLICAS });
    return true;
  }

  /** Also polls for the stream, since NATS answers only one of the nodes that create it at once. */
  #untilCreated(created: Promise<StreamInfo>): Promise<StreamInfo> {
    const { promise: found, resolve } = Promise.withResolvers<StreamInfo>();
    const timer = setInterval(async () => {
      const info = await this.#jetStream.queries.streams.info(this.#names.stream).catch(() => null);
      if (info !== null && hasLeader(info)) resolve(info);
    }, CREATION_POLL_MS);
    return Promise.race([created, found]).finally(() => clearInterval(timer));
  }

  async #create(replicas: number, needsPeers: boolean): Promise<StreamInfo> {
    const { streams } = this.#jetStream.manager, { stream, subject } = this.#names;
    try {
      const created = streams.add({
        name: stream,
        description: DESCRIPTION,
        subjects: [subject],
        storage: StorageType.File,
        retention: RetentionPolicy.Limits,
        // A full stream rejects new records instead of dropping old ones.
        discard: DiscardPolicy.New,
        num_replicas: replicas,
        max_age: 0,
        max_msgs: -1,
        max_bytes: this.#bytesMax ?? -1,
      });
      return await this.#untilCreated(created);
    } catch (error) {
      // Another node created it first.
      if (hasCode(error, CODE.streamInUse)) return await streams.info(stream);
      if (needsPeers && hasCode(error, CODE.noPeers)) throw error;
      const hasTooFew = hasCode(error, CODE.notClustered, CODE.noPeers, CODE.noLimitsForReplicas);
      if (hasTooFew && replicas > 1) return await this.#create(1, false);
      if (!(error instanceof JetStreamApiError) || error.status === UNAVAILABLE) throw error;
      const advice = hasCode(error, CODE.maxBytesRequired) ? ": set --cluster-max-bytes" : "";
      throw new StreamRejected(`cannot create the stream ${stream}: ${error.message}${advice}`);
    }
  }
}
