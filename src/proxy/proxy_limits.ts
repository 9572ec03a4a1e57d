// The limits of the model proxy. docs/proxy.md lists the limits that users can run into.

/** A longer request or decoded answer passes through uncached. */
export const CACHED_BYTES_MAX = 32 * 2 ** 20;
/** The same for the answer to a batch of embeddings, whose vectors are stored one by one. */
export const BATCH_ANSWER_BYTES_MAX = 128 * 2 ** 20;
/**
 * The limit on the requests and answers that all workers buffer together. Above it, requests pass
 * through uncached.
 */
export const BUFFERED_BYTES_MAX = 256 * 2 ** 20;
/**
 * A response is handed to the runtime in pieces of this size, because the runtime buffers unread
 * bytes.
 */
export const PIECE_BYTES_MAX = 256 * 1024;
/** The most inputs of a batch. A larger batch passes through uncached. OpenAI accepts 2,048. */
export const INPUTS_MAX = 65_536;
/** The most top-level fields, or tools, of a request. One with more passes through uncached. */
export const FIELDS_MAX = 4096;
/** The longest model name in a key, after percent-encoding. */
export const MODEL_NAME_BYTES_MAX = 128;

/** How long the upstream may send nothing. */
export const UPSTREAM_SILENCE_MS_MAX = 15 * 60_000;
/** How long an idle upstream connection is kept. vLLM and llama.cpp close theirs after 5 s. */
export const UPSTREAM_IDLE_MS_MAX = 2000;
/**
 * How long a call continues without clients, so that a client that has timed out can retry and
 * join.
 */
export const UNATTENDED_MS_MAX = 10_000;
/**
 * How long a batch of embeddings continues after its client has left. It is not aborted at once,
 * because other batches may be waiting for its vectors.
 */
export const UNATTENDED_BATCH_MS_MAX = 60_000;
/** How long running answers may take once the server stops. */
export const DRAIN_MS_MAX = 3000;

/**
 * How long a command to the store may wait, for example during a failover, before it counts as
 * failed.
 */
export const STORE_WAIT_MS_MAX = 2000;
/** The duration of the proxy's leases, and the interval at which their holder renews them. */
export const LEASE_MS = 10_000;
export const LEASE_RENEWAL_MS = 3000;
/**
 * The wait of one blocking GETLEASE, which is repeated for as long as the lease's holder renews it.
 */
export const LEASE_WAIT_MS = 1000;
