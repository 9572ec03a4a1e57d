// How much of the memory that the machine grants goes to entries, and how many workers it bears; pure.
//
// Measured as anonymous memory of a process that is full and busy (log on, 100 clients, pipelines, values of up to 8 MB
// over HTTP and TCP, a snapshot), in MiB beside --maxmemory. Those with a star are first starts, which compile the code
// and take 24 MiB more than later ones; a container's start is always one. The figures below give at least as much.
//
//   maxmemory    16   16   16   57   64   64  128  230  256  512
//   workers       1    2    8    1    1    4    1    1    2    1
//   beside it   130  161  329 196* 192* 266*  219  242  284  295

const MIB = 1024 ** 2;
/** The runtime, main, the log's two threads and the ring. */
const PROCESS_BYTES = 104 * MIB;
/** A worker with its share of clients. */
const WORKER_BYTES = 32 * MIB;
/** Values on their way in and out, and the allocator's slack: the lesser of a part of the cache, and this and a part. */
const TRAFFIC_PART_SMALL = 1.15;
const TRAFFIC_BYTES = 92 * MIB;
const TRAFFIC_PART = 0.19;
/** Left to the kernel, which counts sockets and the like to the container too. */
const KERNEL_PART = 1 / 16;
/** The least cache that is worth a server. */
export const CACHE_BYTES_MIN = 16 * MIB;
/** Workers beyond this part of the memory would take from the cache more than they give. */
const WORKERS_PART = 1 / 4;
/**
 * All writes pass through one WAL ring and one writer thread, each worker costs memory, and a typical pool of 16 connections
 * reaches only 10 of 16 workers. More than this pays off for some workloads only, so it has to be asked for.
 */
export const DEFAULT_WORKERS_MAX = 8;

/** What the whole process may take with such a cache. */
export function processBytes(maxmemoryBytes: number, workerCount: number): number {
  const traffic = Math.min(
    maxmemoryBytes * TRAFFIC_PART_SMALL,
    TRAFFIC_BYTES + maxmemoryBytes * TRAFFIC_PART,
  );
  const own = maxmemoryBytes + traffic + PROCESS_BYTES + workerCount * WORKER_BYTES;
  return Math.floor(own / (1 - KERNEL_PART));
}

/** The most entries for which the whole process fits, but never more than half of the grant; below 0: none do. */
export function defaultMaxmemory(grantedBytes: number, workerCount: number): number {
  const left = grantedBytes * (1 - KERNEL_PART) - PROCESS_BYTES - workerCount * WORKER_BYTES;
  const fitting = Math.max(
    left / (1 + TRAFFIC_PART_SMALL),
    (left - TRAFFIC_BYTES) / (1 + TRAFFIC_PART),
  );
  return Math.floor(Math.min(grantedBytes / 2, fitting));
}

/** One less than the cores, as far as the memory allows; from 1 to `DEFAULT_WORKERS_MAX`. */
export function defaultWorkers(coreCount: number, grantedBytes: number): number {
  const bearable = Math.floor(grantedBytes * WORKERS_PART / WORKER_BYTES);
  return Math.max(1, Math.min(coreCount - 1, bearable, DEFAULT_WORKERS_MAX));
}
