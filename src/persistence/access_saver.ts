// Keeps the access file current. Reads are not logged, so it is rewritten regularly, as well as
// with each snapshot and at a shutdown.
import { Clock } from "../clock.ts";
import { Settings } from "../config/settings.ts";
import { Store, type StoreMemory } from "../store/store.ts";
import { DirectoryDisk } from "../wal/disk/disk.ts";
import { diskSpaceOf } from "../wal/disk/disk_space.ts";
import { Ring } from "../wal/ring.ts";
import { succeeds } from "../wal/disk/disk_errors.ts";
import type { Disk } from "../wal/disk/disk_interface.ts";
import {
  ACCESS_FILE_NAME,
  accessChecksum,
  type AccessSource,
  ENTRY_BYTES,
  writeAccessFile,
} from "./access_file.ts";

/** The interval grows with the keys, so that the file costs about 32 KB of writes per second. */
const INTERVAL_MS_PER_KEY = 0.25, INTERVAL_MS_MAX = 3_600_000;
export const ACCESS_INTERVAL_MS_MIN = 5000;
/**
 * Replayed writes count as newer than all saved reads, so the file is also due once the WAL has
 * grown by this fraction of the limit. The next constant keeps its cost to 1/16 of the WAL's.
 */
const LOGGED_FRACTION = 1 / 8;
const LOGGED_BYTES_PER_KEY_MIN = 16 * ENTRY_BYTES;
/** The file is not written if it would leave the WAL less space than this. */
const FREE_BYTES_MIN = 64 * 2 ** 20;

export interface AccessSaverOptions extends AccessSource {
  readonly disk: Disk;
  /** Names the temporary file, because a shutdown may overlap another thread's save. */
  readonly role: "running" | "stopping";
  freeBytes(): number;
  /** Returns the sequence number of the last WAL record. */
  sequence(): number;
  /** Returns the bytes that have been logged since startup. */
  loggedBytes(): number;
}

/** The part of a thread's start message that a saver needs. */
interface ThreadStart {
  readonly config: { readonly dataDir: string };
  readonly storeMemory: unknown;
  readonly settingsMemory: SharedArrayBuffer;
  readonly ringMemory: SharedArrayBuffer;
}

/** Creates a saver for the server's data directory. */
export function createAccessSaver(
  start: ThreadStart,
  role: AccessSaverOptions["role"],
): AccessSaver {
  const memory = start.storeMemory as StoreMemory, { dataDir } = start.config;
  const clock = new Clock(memory.clock), ring = new Ring(start.ringMemory);
  return new AccessSaver({
    disk: new DirectoryDisk(dataDir),
    role,
    store: new Store(memory),
    settings: new Settings(start.settingsMemory),
    nowMs: () => clock.nowMs(),
    freeBytes: () => diskSpaceOf(dataDir).freeBytes,
    sequence: () => ring.number("sequence"),
    loggedBytes: () => ring.number("bytes"),
  });
}

export class AccessSaver {
  #checkedAtMs: number;
  #checkedAtBytes = 0;
  #savedChecksum = 0;

  constructor(readonly options: AccessSaverOptions) {
    this.#checkedAtMs = options.nowMs();
  }

  /** Saves if enough time has passed or data was written, and any key has been used. */
  check(): void {
    const { store, nowMs, loggedBytes } = this.options, { entries } = store.diskTotals();
    const dueMs = Math.max(
      ACCESS_INTERVAL_MS_MIN,
      Math.min(INTERVAL_MS_MAX, entries * INTERVAL_MS_PER_KEY),
    );
    const dueBytes = Math.max(
      store.account.limitBytes * LOGGED_FRACTION,
      entries * LOGGED_BYTES_PER_KEY_MIN,
    );
    if (nowMs() < this.#checkedAtMs + dueMs && loggedBytes() < this.#checkedAtBytes + dueBytes) {
      return;
    }
    this.#checkedAtBytes = loggedBytes();
    this.#checkedAtMs = nowMs();
    const checksum = accessChecksum(store);
    if (checksum !== this.#savedChecksum && this.save()) this.#savedChecksum = checksum;
  }

  /** Returns false, and keeps the previous file, if the disk fails or is nearly full. */
  save(): boolean {
    const { disk, store, role, freeBytes, sequence } = this.options;
    const { entries } = store.diskTotals();
    if (entries === 0) return true;
    const temporaryName = `access-${role}.tmp`;
    const isSaved = succeeds(() => {
      if (freeBytes() < FREE_BYTES_MIN + entries * ENTRY_BYTES) {
        throw new Error("the disk is nearly full");
      }
      const file = disk.create(temporaryName);
      try {
        writeAccessFile(file, this.options, sequence());
      } finally {
        file.close();
      }
      disk.rename(temporaryName, ACCESS_FILE_NAME);
    });
    if (!isSaved) succeeds(() => disk.remove(temporaryName));
    return isSaved;
  }
}
