// Estimates the memory of the whole process, and derives the default maxmemory and worker count.
//
// The constants are an upper bound for these measurements of anonymous memory above maxmemory, in
// MiB. The server was full and busy: WAL on, 100 clients, pipelines, values of up to 8 MB over HTTP
// and TCP, and a snapshot. A star marks a first start, which compiles the code and takes 24 MiB
// more. In a container every start is a first start.
//
//   maxmemory    16   16   16   57   64   64  128  230  256  512
//   workers       1    2    8    1    1    4    1    1    2    1
//   overhead    130  161  329 196* 192* 266*  219  242  284  295

const MIB = 1024 ** 2;
/** The memory of the runtime, the main thread, the WAL and snapshot threads, and the WAL ring. */
const PROCESS_BYTES = 104 * MIB;
/** The memory of a worker with its share of clients. */
const WORKER_BYTES = 32 * MIB;
/** The additional memory of a worker while it loads Lua. */
export const LUA_BYTES = 16 * MIB;
/**
 * Values in transit and allocator slack. The estimate is the smaller of
 * `maxmemory * TRAFFIC_RATIO_SMALL` and `TRAFFIC_BYTES + maxmemory * TRAFFIC_RATIO`.
 */
const TRAFFIC_RATIO_SMALL = 1.15;
const TRAFFIC_BYTES = 92 * MIB;
const TRAFFIC_RATIO = 0.19;
/** The fraction left to the kernel, which charges socket buffers to the container too. */
const KERNEL_FRACTION = 1 / 16;
/** The smallest default maxmemory. */
export const CACHE_BYTES_MIN = 16 * MIB;
/**
 * The most workers by default. More help only some workloads, so they must be requested. All writes
 * pass through one WAL ring and one writer thread, each worker costs memory, and a typical pool of
 * 16 connections reaches only 10 of 16 workers.
 */
const DEFAULT_WORKERS_MAX = 8;

/** Returns the estimate for a busy server's values in transit and allocator slack. */
export function trafficBytes(maxmemoryBytes: number): number {
  return Math.min(
    maxmemoryBytes * TRAFFIC_RATIO_SMALL,
    TRAFFIC_BYTES + maxmemoryBytes * TRAFFIC_RATIO,
  );
}

/** Returns the memory of the process without keys and values in transit. */
export function runtimeBytes(workerCount: number): number {
  return PROCESS_BYTES + workerCount * WORKER_BYTES;
}

/** Returns the estimated peak memory of the process. */
export function processBytes(maxmemoryBytes: number, workerCount: number): number {
  const traffic = trafficBytes(maxmemoryBytes);
  const own = maxmemoryBytes + traffic + runtimeBytes(workerCount);
  return Math.floor(own / (1 - KERNEL_FRACTION));
}

/**
 * Returns the largest maxmemory with which the process fits `grantedBytes`, but at most half of
 * `grantedBytes`. The result is negative if nothing fits.
 */
export function defaultMaxmemory(grantedBytes: number, workerCount: number): number {
  const left = usableBytes(grantedBytes, workerCount);
  const fitting = Math.max(
    left / (1 + TRAFFIC_RATIO_SMALL),
    (left - TRAFFIC_BYTES) / (1 + TRAFFIC_RATIO),
  );
  return Math.floor(Math.min(grantedBytes / 2, fitting));
}

/** Returns the memory that is left for keys and values in transit. */
export function usableBytes(grantedBytes: number, workerCount: number): number {
  return grantedBytes * (1 - KERNEL_FRACTION) - runtimeBytes(workerCount);
}

/**
 * Returns the number of cores minus one, from 1 to `DEFAULT_WORKERS_MAX`, but no more than leave the
 * default maxmemory at half of `grantedBytes`. The configured maxmemory has no influence, so that
 * writing out its default changes nothing.
 */
export function defaultWorkers(coreCount: number, grantedBytes: number): number {
  const countMax = Math.min(coreCount - 1, DEFAULT_WORKERS_MAX);
  const halfBytes = Math.floor(grantedBytes / 2);
  let count = 1;
  while (count < countMax && defaultMaxmemory(grantedBytes, count + 1) >= halfBytes) count++;
  return count;
}
