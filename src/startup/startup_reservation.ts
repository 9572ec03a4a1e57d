// Fits the server's shared memory to the address space that the system grants, for startup and for
// `wal verify`.
import type { Config } from "../config/config.ts";
import { chooseReservation, type Reservation } from "../config/reservation.ts";
import { messagesReservationBytes } from "../pubsub/messages_memory.ts";
import { readHostFacts } from "../process/host.ts";
import { canReserve } from "../process/memory_probe.ts";
import { platform } from "../runtime/platform.ts";
import { indexReservationBytes } from "../search/memory/index_memory.ts";
import { type StoreOptions, storeReservationBytes } from "../store/store_memory.ts";
import { logBytesOf } from "../wal/disk/disk.ts";

/** The number of background threads: the WAL or cluster thread, and the snapshot thread. */
const BACKGROUND_THREADS = 2;

/** Chooses a reservation. The returned config may have a lower default maxmemory. */
export function fitReservation(
  config: Config,
): { readonly config: Config; readonly reservation: Reservation } | { readonly error: string } {
  const { memoryBytes } = readHostFacts();
  const chosen = chooseReservation({
    maxmemoryBytes: config.maxmemoryBytes,
    isDefault: config.isMaxmemoryDefault,
    loadBytes: config.isPersistent ? logBytesOf(config.dataDir) : 0,
    committedFromBytes: platform.commitsReservations ? memoryBytes : null,
    bytesOf: (reservation) => reservationBytes(config, reservation),
    isGranted: (bytes) => canReserve(bytes, config.workerCount + BACKGROUND_THREADS, memoryBytes),
  });
  if ("error" in chosen) return chosen;
  const { ok: reservation, notice } = chosen;
  const notices = notice === null ? config.notices : [...config.notices, notice];
  return {
    config: { ...config, maxmemoryBytes: reservation.maxmemoryBytes, notices },
    reservation,
  };
}

export function storeOptions(
  { valueBytesMax, workerCount, cluster, sharesHashNames }: Config,
  reservation: Reservation,
): StoreOptions {
  return {
    ...reservation,
    maxValueBytes: valueBytesMax,
    workerCount,
    isServing: true,
    countsSlots: cluster !== null,
    // A replica never evicts, so it must be as dense as its primary.
    sharesNames: sharesHashNames || cluster !== null,
  };
}

/** Returns the total address space of all shared memory regions. */
export function reservationBytes(config: Config, reservation: Reservation): number {
  const { maxmemoryBytes } = reservation;
  return storeReservationBytes(storeOptions(config, reservation)) +
    messagesReservationBytes(maxmemoryBytes) + indexReservationBytes(maxmemoryBytes);
}
