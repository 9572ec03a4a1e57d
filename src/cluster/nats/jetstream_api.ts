// Access to JetStream: stream management, and publishing with acknowledgement.
import { JetStreamApiError, type JetStreamManager, jetstreamManager } from "@nats-io/jetstream";
import { headers, type NatsConnection } from "@nats-io/transport-node";
import { noteSent } from "./buffer_garbage.ts";
import { type NatsErrorLog } from "./error_log.ts";
import type { TransferRunner } from "./transfer_connection.ts";

/** JetStream's error codes. */
export const CODE = {
  accountResourcesExceeded: 10002,
  noPeers: 10005,
  insufficientResources: 10023,
  storageExceeded: 10047,
  streamInUse: 10058,
  streamNotFound: 10059,
  wrongLastSequence: 10071,
  notClustered: 10074,
  storeFailed: 10077,
  maxBytesRequired: 10113,
  noLimitsForReplicas: 10120,
  wrongLastSequenceConstant: 10164,
} as const;

/** The timeout for stream management. Creating a stream waits for the disks of three servers. */
const MANAGE_TIMEOUT_MS = 5000;
/**
 * The timeout for queries. A stream's leader answers from memory, and without a leader it is better
 * to retry soon.
 */
const QUERY_TIMEOUT_MS = 1500;

export interface StreamNames {
  readonly stream: string;
  readonly subject: string;
}

export interface JetStream {
  readonly connection: NatsConnection;
  readonly errors: NatsErrorLog;
  /** The subject prefix of the API, which includes the domain. */
  readonly prefix: string;
  readonly manager: JetStreamManager;
  /** A manager with a short timeout, for read-only requests. */
  readonly queries: JetStreamManager;
  /** Provides the connection for the chunks of snapshots and tables. */
  readonly transfer: TransferRunner;
}

export async function openJetStream(
  connection: NatsConnection,
  domain: string | null,
  errors: NatsErrorLog,
  transfer: TransferRunner = (run) => run(connection),
): Promise<JetStream> {
  const prefix = domain === null ? "$JS.API" : `$JS.${domain}.API`;
  const open = (timeout: number) =>
    jetstreamManager(connection, { apiPrefix: prefix, timeout, checkAPI: false });
  const manager = await open(MANAGE_TIMEOUT_MS), queries = await open(QUERY_TIMEOUT_MS);
  return { connection, errors, prefix, manager, queries, transfer };
}

/** Stores a message and returns its sequence. Throws a JetStreamApiError if it is rejected. */
export async function publish(
  { connection }: JetStream,
  subject: string,
  bytes: Uint8Array,
  timeout: number,
  condition?: readonly [header: string, sequence: number],
): Promise<number> {
  const options = { headers: headers(), timeout };
  if (condition !== undefined) options.headers.set(condition[0], String(condition[1]));
  noteSent(bytes.length);
  const reply = await connection.request(subject, bytes, options);
  const { error, seq } = reply.json<PublishReply>();
  if (error !== undefined) throw new JetStreamApiError(error);
  return seq;
}

interface PublishReply {
  readonly seq: number;
  readonly error?: ConstructorParameters<typeof JetStreamApiError>[0];
}

export function hasCode(error: unknown, ...codes: readonly number[]): boolean {
  return error instanceof JetStreamApiError && codes.includes(error.code);
}

/** Whether the stream, the account or the server has reached a storage limit. */
export function isFull(error: unknown): boolean {
  if (hasCode(error, CODE.storeFailed)) return /maximum|no space/i.test((error as Error).message);
  return hasCode(
    error,
    CODE.accountResourcesExceeded,
    CODE.insufficientResources,
    CODE.storageExceeded,
  );
}
