// Requests to the JetStream API, and the creation of streams.
import type { NatsConnection } from "@nats-io/transport-node";

/** JetStream error codes. */
const STREAM_IN_USE = 10058;
const NOT_CLUSTERED = 10074;
const NO_PEERS = 10005;
/** Creating a stream waits for three disks. */
const API_TIMEOUT_MS = 5000;

const encoder = new TextEncoder();

export interface StreamNames {
  readonly stream: string;
  readonly subject: string;
}

export interface JetStreamResponse {
  readonly error?: { readonly err_code?: number; readonly description?: string };
}
interface StreamConfig extends JetStreamResponse {
  readonly config?: { readonly num_replicas?: number };
}

/** JetStream will not create the stream, so retrying is pointless. */
export class StreamRejected extends Error {}

/** Sends a request to the JetStream API. Throws on a timeout. */
export async function requestApi<Reply>(
  connection: NatsConnection,
  what: string,
  body: unknown,
  timeoutMs = API_TIMEOUT_MS,
): Promise<Reply> {
  const payload = encoder.encode(JSON.stringify(body));
  const reply = await connection.request(`$JS.API.${what}`, payload, { timeout: timeoutMs });
  return reply.json<Reply>();
}

/**
 * Creates a stream if needed, with three replicas or, on a single server, one. Returns the replica
 * count. Throws if JetStream rejects it.
 */
export async function ensureStream(
  connection: NatsConnection,
  stream: string,
  subject: string,
): Promise<number> {
  const info = () => requestApi<StreamConfig>(connection, `STREAM.INFO.${stream}`, {});
  // A create request is slow even if the stream exists.
  const found = await info();
  if (found.error === undefined) return found.config?.num_replicas ?? 1;
  for (const replicas of [3, 1]) {
    const { error } = await requestApi<JetStreamResponse>(connection, `STREAM.CREATE.${stream}`, {
      name: stream,
      subjects: [subject],
      storage: "file",
      retention: "limits",
      // A full stream rejects new records instead of dropping old ones.
      discard: "new",
      num_replicas: replicas,
      max_age: 0,
      max_msgs: -1,
      max_bytes: -1,
    });
    const code = error?.err_code;
    if (error === undefined) return replicas;
    // Another node created it first.
    if (code === STREAM_IN_USE) return (await info()).config?.num_replicas ?? 1;
    if (replicas === 1 || code !== NOT_CLUSTERED && code !== NO_PEERS) {
      throw new StreamRejected(`JetStream refuses the stream ${stream}: ${error.description}`);
    }
  }
  return 1;
}
