// Derives the maximum number of clients from the open file limit.
//
// Deno has no permission to read that limit, so this probes by opening files. Probing for
// 10,000 clients would take 0.1 s and 5 MB. Startup therefore probes only enough to find the usual
// limits of 256 and 1024, and the rest is probed as clients connect.
import type { Config } from "../config/config.ts";
import { DISK_READS_MAX, LINGERING_SOCKETS_MAX, TABLE_FILES_OPEN_MAX } from "../limits.ts";
import { countSpareFiles } from "../runtime/file_table.ts";
import type { ClientCapacity } from "./worker_messages.ts";

/** Descriptors reserved for HTTP connections, in addition to `--max-clients`. */
const HTTP_FILES_RESERVED = 256;
/**
 * Descriptors reserved for the WAL, a snapshot, directories, and a client that is being rejected.
 */
const DISK_FILES_RESERVED = 16;
/** Descriptors that the runtime opens per thread, and that each worker opens for the WAL. */
const FILES_PER_THREAD = 11;
const DISK_FILES_PER_WORKER = 2;
/**
 * Descriptors for a worker's native event loop: an eventfd and a timer with the runtime's copies, up
 * to two pollers, and the copy of a descriptor that is being accepted.
 */
const LOOP_FILES_PER_WORKER = 7;
/**
 * If the open file limit is too low, HTTP connections and lingering sockets get at most these
 * fractions of the available descriptors.
 */
const HTTP_FRACTION_MAX = 1 / 8;
const LINGERING_FRACTION_MAX = 1 / 16;

/** Startup probes for at least this many files and clients. */
const STARTUP_PROBE_FILES_MIN = 1024;
const STARTUP_PROBE_CLIENTS_MIN = 512;
/**
 * Descriptors are probed for this many more clients at a time. The next probe runs when half of
 * that margin is left.
 */
const PROBE_STEP_CLIENTS = 512;

export type FileConfig = Pick<
  Config,
  | "workerCount"
  | "isPersistent"
  | "diskCacheBytes"
  | "hosts"
  | "httpPort"
  | "httpsPort"
  | "proxyPort"
  | "port"
  | "tlsPort"
  | "unixSocket"
>;

/** Probes for `clientsMax` clients, before any thread starts. Tests replace `countFiles`. */
export function findClientCapacity(
  config: FileConfig,
  clientsMax: number,
  countFiles = countSpareFiles,
): ClientCapacity {
  const { workerCount } = config,
    hasHttp = (config.httpPort ?? config.httpsPort ?? config.proxyPort ?? null) !== null;
  const reserved = serverFiles(config), httpMax = hasHttp ? HTTP_FILES_RESERVED : 0;
  const otherFiles = reserved + httpMax + workerCount * LINGERING_SOCKETS_MAX;
  const wanted = otherFiles + clientsMax;
  const tried = Math.min(
    wanted,
    Math.max(STARTUP_PROBE_FILES_MIN, otherFiles + STARTUP_PROBE_CLIENTS_MIN),
  );
  const found = countFiles(tried), left = Math.max(0, found - reserved);
  if (found >= tried) {
    const clientsTried = Math.min(clientsMax, tried - otherFiles);
    return {
      clientsMax,
      clientsTried,
      httpMax,
      lingeringMax: LINGERING_SOCKETS_MAX,
      filesMax: null,
    };
  }
  const http = Math.min(httpMax, Math.floor(left * HTTP_FRACTION_MAX));
  const lingeringMax = Math.min(
    LINGERING_SOCKETS_MAX,
    Math.floor(left * LINGERING_FRACTION_MAX / workerCount),
  );
  const loweredMax = Math.max(1, Math.min(clientsMax, left - http - lingeringMax * workerCount));
  return {
    clientsMax: loweredMax,
    clientsTried: loweredMax,
    httpMax: http,
    lingeringMax,
    filesMax: found,
  };
}

/**
 * Returns how many clients the open file limit allows, up to `clientsMax`, for CONFIG SET.
 * `connected` is the current number of clients. This probes for more descriptors than startup did,
 * so other threads may briefly find none free.
 */
export function clientsAllowed(
  capacity: ClientCapacity,
  clientsMax: number,
  connected: number,
  countFiles = countSpareFiles,
): number {
  if (clientsMax <= capacity.clientsMax) return clientsMax;
  if (capacity.filesMax !== null) return capacity.clientsMax;
  const reserved = reservedFiles(capacity);
  const found = countFiles(clientsMax - connected + reserved);
  return Math.min(clientsMax, Math.max(capacity.clientsMax, found - reserved + connected));
}

/** Returns how many files of tables a worker may keep open. A low limit has no descriptors to spare. */
export function tableFilesMax({ filesMax }: ClientCapacity): number {
  return filesMax === null ? TABLE_FILES_OPEN_MAX : 1;
}

function reservedFiles({ httpMax, lingeringMax }: ClientCapacity): number {
  return DISK_FILES_RESERVED + httpMax + lingeringMax;
}

/** Probes for more descriptors as clients connect, and lowers `clientsMax` if there are too few. */
export class ClientFiles {
  readonly #settings: ClientLimit;
  readonly #capacity: ClientCapacity;
  readonly #countFiles: (wanted: number) => number;
  #clientsTried: number;

  constructor(settings: ClientLimit, capacity: ClientCapacity, countFiles = countSpareFiles) {
    this.#settings = settings;
    this.#capacity = capacity;
    this.#countFiles = countFiles;
    this.#clientsTried = capacity.clientsTried;
  }

  /**
   * Probes for more descriptors if the clients are near the probed number. Call it once a second.
   * Returns the number of free descriptors if they are too few, else null.
   */
  probe(): number | null {
    const { clientsMax, connectedClients: connected } = this.#settings;
    if (clientsMax <= this.#clientsTried) return null;
    if (connected + PROBE_STEP_CLIENTS / 2 < this.#clientsTried) return null;
    const reserved = reservedFiles(this.#capacity);
    const more = Math.min(PROBE_STEP_CLIENTS, clientsMax - connected);
    const found = this.#countFiles(more + reserved);
    if (found >= more + reserved) {
      this.#clientsTried = connected + more;
      return null;
    }
    this.#clientsTried = this.#settings.clientsMax = Math.max(1, connected + found - reserved);
    return found;
  }
}

type ClientLimit = { clientsMax: number; readonly connectedClients: number };

/** Returns how many of `filesMax` descriptors RESP clients and the model proxy share. */
export function connectionFiles(
  config: FileConfig,
  capacity: ClientCapacity,
  filesMax: number,
): number {
  const left = filesMax - serverFiles(config);
  return left - Math.min(capacity.httpMax, left * HTTP_FRACTION_MAX) -
    Math.min(capacity.lingeringMax * config.workerCount, left * LINGERING_FRACTION_MAX);
}

/** Returns the descriptors that the server needs for itself. */
function serverFiles(config: FileConfig): number {
  const { workerCount, isPersistent, diskCacheBytes, hosts, unixSocket } = config;
  const threads = workerCount + (isPersistent ? 2 : 0) + (diskCacheBytes > 0 ? 1 : 0);
  const cacheFiles = diskCacheBytes > 0 ? workerCount * (DISK_READS_MAX + 1) + 2 : 0;
  const { port, httpPort, tlsPort, httpsPort, proxyPort } = config;
  const open =
    [port, httpPort, tlsPort, httpsPort, proxyPort].filter((each) => each !== null).length;
  const listeners = hosts.length * open * workerCount;
  return DISK_FILES_RESERVED + threads * FILES_PER_THREAD +
    workerCount * (DISK_FILES_PER_WORKER + LOOP_FILES_PER_WORKER) +
    cacheFiles + listeners + (unixSocket === null ? 0 : 1);
}

/** Whether there are enough free descriptors for another thread. */
export function hasFilesForThread(): boolean {
  return countSpareFiles(FILES_PER_THREAD) === FILES_PER_THREAD;
}
