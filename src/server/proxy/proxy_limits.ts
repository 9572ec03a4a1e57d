// The limits of the model proxy. docs/proxy.md lists the limits that users can run into.

/** A longer request or decoded answer passes through uncached. */
export const CACHED_BYTES_MAX = 32 * 2 ** 20;
/** The requests and answers that all workers buffer together. Beyond it, requests pass through. */
export const BUFFERED_BYTES_MAX = 256 * 2 ** 20;
/**
 * A response is handed to the runtime in pieces of this size, because the runtime buffers unread
 * bytes.
 */
export const PIECE_BYTES_MAX = 256 * 1024;
/** A larger batch passes through. OpenAI accepts 2,048 inputs. */
export const INPUTS_MAX = 65_536;
/** A request with more top-level fields, or more tools, passes through. */
export const FIELDS_MAX = 4096;
/** The part of a key that names the model, after percent-encoding. */
export const MODEL_NAME_BYTES_MAX = 128;

/** How long the upstream may send nothing. */
export const UPSTREAM_SILENCE_MS_MAX = 15 * 60_000;
/** vLLM and llama.cpp close a connection that has been idle for 5 s. */
export const UPSTREAM_IDLE_MS_MAX = 2000;
/**
 * How long a call continues without clients, so that a client that has timed out can retry and
 * join.
 */
export const UNATTENDED_MS_MAX = 10_000;
/**
 * How long a batch of embeddings continues without its client. The batch does not know whether
 * other batches wait for it.
 */
export const UNATTENDED_BATCH_MS_MAX = 60_000;
/** How long running answers may take once the server stops. */
export const DRAIN_MS_MAX = 3000;

/** A command that waits longer, for example during a failover, counts as failed. */
export const STORE_WAIT_MS_MAX = 2000;
export const LEASE_MS = 10_000;
export const LEASE_RENEWAL_MS = 3000;
/**
 * The wait of one blocking GETLEASE, which is repeated for as long as the lease's holder renews it.
 */
export const LEASE_WAIT_MS = 1000;
