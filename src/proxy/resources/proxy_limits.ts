// The limits of the model proxy. docs/reference/proxy.md lists those that users can run into.
export { PROXY_LEASE_MS as LEASE_MS, PROXY_PROGRESS_MS as PROGRESS_MS } from "../../limits.ts";

/** A longer request or decoded answer passes through uncached. */
export const CACHED_BYTES_MAX = 32 * 2 ** 20;
/** The same for the answer to a batch of embeddings, whose vectors are stored one by one. */
export const BATCH_ANSWER_BYTES_MAX = 128 * 2 ** 20;
/** The same for JSON or events that are parsed whole, to compare them with their API's shape. */
export const SHAPED_BYTES_MAX = 4 * 2 ** 20;
/** The same for the JSON of a compressed tensor request, which is inflated to look for a sequence. */
export const INFLATED_BYTES_MAX = 4 * 2 ** 20;
/** A longer output or answer keeps its vectors as text, because it would be packed in one step. */
export const PACKED_TEXT_BYTES_MAX = 2 ** 20;
/** How long large requests wait for buffers while none are freed. */
export const BUFFER_WAIT_MS_MAX = 1000;
/** A hit of up to this size never waits for memory, because a socket's buffer takes it at once. */
export const SHORT_HIT_BYTES_MAX = 16_384;
/** How long a reader may stall while hits wait for its memory. TCP reports a slow one's reads late. */
export const CONTESTED_STALL_MS_MAX = 3000;
/** A body is sent in pieces of this size, which bounds the copy that a slow client holds. */
export const PIECE_BYTES_MAX = 256 * 1024;
/** The most inputs of a batch. A larger batch passes through uncached. OpenAI accepts 2,048. */
export const INPUTS_MAX = 65_536;
/** The most top-level fields, or tools, of a request. One with more passes through uncached. */
export const FIELDS_MAX = 4096;
export { MODEL_NAME_BYTES_MAX } from "../../config/model_prefix.ts";

/** The limit on a request line and its headers together. It must fit llhttp's input. */
export const REQUEST_HEAD_BYTES_MAX = 65_536;
export const REQUEST_HEADERS_MAX = 256;
/** The time for a TLS handshake, and for a request's head from its first byte. */
export const REQUEST_HEAD_MS_MAX = 60_000;
/**
 * How long a response may make no progress while memory is plentiful. A socket takes megabytes at a
 * time, so even a client that reads steadily can seem stalled for minutes.
 */
export const UNREAD_MS_MAX = 10 * 60_000;
/**
 * How long a client's connection may be idle. Pools must close first, or a request could cross the
 * close. Java's waits 20 minutes, and Envoy's an hour.
 */
export const CLIENT_IDLE_MS_MAX = 75 * 60_000;

/** The limits on the headers of an answer. */
export const ANSWER_HEAD_BYTES_MAX = 512 * 1024, ANSWER_HEADERS_MAX = 256;
/** How long the upstream may send nothing. */
export const UPSTREAM_SILENCE_MS_MAX = 15 * 60_000;
/** How long an idle upstream connection is kept. vLLM and llama.cpp close theirs after 5 s. */
export const UPSTREAM_IDLE_MS_MAX = 2000;
/**
 * The same for a request that cannot be resent, on its client's own connection. The server's timer
 * starts earlier than ours, so this stays just below the 2 s after which gunicorn closes.
 */
export const OWN_IDLE_MS_MAX = 1950;
/** The same on a connection that clients share. A server's shortest idle timeout is usually 1 s. */
export const UNREPEATABLE_IDLE_MS_MAX = 500;
/** How long a server may take to close a connection, after it has announced that. */
export const UPSTREAM_CLOSE_MS_MAX = 50;
/** The silence after which a call that a client has left no longer captures equal requests. */
export const ABANDONED_AFTER_MS = 2000;
/** How long the news of a client's departure may take to reach its call, on any worker. */
export const DEPARTURE_MS_MAX = 150;
/** The abandoned calls per key that continue without a client. */
export const ABANDONED_CALLS_MAX = 3;
/** How long an answer is held back for its end, and then for the store. */
export const HOLD_MS = 250;
/** How long a streamed request waits for another node's call before it makes its own. */
export const STREAM_WAIT_MS_MAX = 1000;

/**
 * How long a command to the store may wait, for example during a failover, before it counts as
 * failed.
 */
export const STORE_WAIT_MS_MAX = 2000;
/** How often a lease's holder renews it. */
export const LEASE_RENEWAL_MS = 3000;
