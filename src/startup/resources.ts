// Acquires a server's ports, file descriptors, data directory and shared memory, or exits.
import { resolve } from "node:path";
import { PortClaims } from "./port_claims.ts";
import { reservationBytes, storeOptions } from "./startup_reservation.ts";
import { freeUnixSocket } from "./unix_socket.ts";
import { type Config } from "../config/config.ts";
import type { FlagName } from "../config/flags.ts";
import {
  COMPACT_BYTES_MIN,
  COMPACT_PERCENT,
  COMPACT_PERCENT_WITH_DISK,
  RING_BYTES_MIN,
  RING_BYTES_PER_WORKER,
} from "../limits.ts";
import { type DirectoryLock, lockDirectory } from "../wal/disk/disk.ts";
import { FSYNC_NAMES } from "../wal/wal_state.ts";
import { createRingMemory, Ring } from "../wal/ring.ts";
import { Logger } from "../process/logger.ts";
import { type Reservation, reservationError } from "../config/reservation.ts";
import { createMessagesMemory } from "../pubsub/messages_memory.ts";
import { createMetricsMemory } from "../telemetry/metrics.ts";
import { ClientFiles, findClientCapacity } from "../process/open_files.ts";
import type { ClientCapacity, StartMessage } from "../process/worker_messages.ts";
import { Settings } from "../config/settings.ts";
import { createIndexMemory } from "../search/memory/index_memory.ts";
import { createStoreMemory, type StoreOptions } from "../store/store_memory.ts";
import { EXIT_ENVIRONMENT } from "../process/supervisor.ts";
import { refuse } from "./process_exit.ts";

/**
 * Checks that the ports are free, or exits. Returns the configuration with resolved hosts and
 * ports, and the hosts that were skipped.
 */
export async function claimPorts(
  claims: PortClaims,
  requested: Config,
): Promise<{ config: Config; skipped: readonly string[] }> {
  const probed = await claims.claim(requested.hosts, requested.port ?? 0);
  if ("error" in probed) refuse(probed.error, EXIT_ENVIRONMENT);
  if (requested.unixSocket !== null) {
    const taken = await freeUnixSocket(requested.unixSocket);
    if (taken !== null) refuse(taken, EXIT_ENVIRONMENT);
  }
  const { hosts, port } = probed.ok;
  const config: Config = {
    ...requested,
    absoluteDataDir: resolve(requested.dataDir),
    hosts,
    port: requested.port === null ? null : port,
    httpPort: await claimPort(claims, "http-port", requested.httpPort, hosts),
    tlsPort: await claimPort(claims, "tls-port", requested.tlsPort, hosts),
    httpsPort: await claimPort(claims, "https-port", requested.httpsPort, hosts),
    proxyPort: await claimPort(claims, "proxy-port", requested.proxyPort, hosts),
  };
  return { config, skipped: probed.ok.skipped };
}

/** Claims an additional port on the same hosts as the main port, or exits. */
async function claimPort(
  claims: PortClaims,
  flag: FlagName,
  port: number | null,
  hosts: readonly string[],
): Promise<number | null> {
  if (port === null) return null;
  const probed = await claims.claim(hosts, port, `--${flag}`);
  if ("error" in probed) refuse(probed.error, EXIT_ENVIRONMENT);
  return probed.ok.port;
}

/** Lowers --max-clients to fit the open file limit, now and on each periodic check. */
export function limitClients(
  config: Config,
  settings: Settings,
  logger: Logger,
): { capacity: ClientCapacity; probe: () => void } {
  const capacity = findClientCapacity(config, config.clientsMax);
  const warnOfFiles = (filesMax: number, wanted: number) =>
    logger.warning(
      `--max-clients is ${settings.clientsMax} instead of ${wanted}: this process can open only ` +
        `${filesMax} more files, of which ${capacity.httpMax} are reserved for HTTP, and others for the WAL and ` +
        `snapshots; raise the open file limit (ulimit -n)`,
    );
  if (capacity.filesMax !== null) {
    settings.clientsMax = capacity.clientsMax;
    warnOfFiles(capacity.filesMax, config.clientsMax);
  }
  const clientFiles = new ClientFiles(settings, capacity);
  return {
    capacity,
    probe: () => {
      const wanted = settings.clientsMax, filesMax = clientFiles.probe();
      if (filesMax !== null) warnOfFiles(filesMax, wanted);
    },
  };
}

/** Keeps the directory lock from being garbage collected. */
const directoryLocks: DirectoryLock[] = [];

/**
 * Locks the data directory, or exits, and creates the WAL's ring. Returns null without persistence.
 */
export function openRing(
  { isPersistent, dataDir, workerCount, fsync, fsyncIntervalMs, cluster, diskCacheBytes }: Config,
): Ring | null {
  if (!isPersistent && cluster === null) return null;
  const locked = lockDirectory(dataDir);
  if ("error" in locked) refuse(locked.error, EXIT_ENVIRONMENT);
  directoryLocks.push(locked.ok);
  const wanted = Math.max(RING_BYTES_MIN, workerCount * RING_BYTES_PER_WORKER);
  const ring = new Ring(createRingMemory(2 ** Math.ceil(Math.log2(wanted))));
  // In a cluster, a sync is a commit to the replication log.
  const policy = cluster === null ? fsync : "always";
  ring.fsync = FSYNC_NAMES.indexOf(policy);
  ring.intervalMs = fsyncIntervalMs;
  ring.compactBytesMin = COMPACT_BYTES_MIN;
  ring.compactPercent = diskCacheBytes > 0 ? COMPACT_PERCENT_WITH_DISK : COMPACT_PERCENT;
  return ring;
}

export function reserveMemory(
  config: Config,
  reservation: Reservation,
  ringBytes: number,
  disk: StoreOptions["disk"],
): Pick<StartMessage, "storeMemory" | "metricsMemory" | "messagesMemory" | "searchMemory"> {
  try {
    return {
      storeMemory: createStoreMemory({ ...storeOptions(config, reservation), ringBytes, disk }),
      metricsMemory: createMetricsMemory(config.workerCount),
      messagesMemory: createMessagesMemory(config.maxmemoryBytes),
      searchMemory: createIndexMemory(config.maxmemoryBytes),
    };
  } catch (error) {
    // V8 throws a RangeError when the system grants no address space.
    if (!(error instanceof RangeError)) throw error;
    refuse(reservationError(reservation, reservationBytes(config, reservation)), EXIT_ENVIRONMENT);
  }
}
