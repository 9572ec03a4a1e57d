// The file that tells the next run which keys are hot. It is only a hint for eviction, so a
// missing, outdated or corrupt file is harmless.
//
// A 64-byte header is followed by the entries of `access_history.ts`, and by the deflated intervals
// of the access clock. The header, in little-endian 4-byte words:
//
//   0        the CRC-32 of the entries, the intervals and the rest of the header
//   1        "MFA1"
//   2, 3     float64: the last WAL record before the entries were collected
//   4, 5     the hash key
//   6        the number of entries
//   7 to 9   the kind of access clock, its tick and its stamp
//   10 on    HAND_WORDS
import { crc32, deflateRawSync, inflateRawSync } from "node:zlib";
import { BY_RECENCY, BY_SEGMENT, clockKindOf } from "../config/eviction_policies.ts";
import type { Settings } from "../config/settings.ts";
import {
  AccessHistory,
  accessStamp,
  collectEntries,
  HAND_WORDS,
  setCounting,
  type Store,
} from "../store/store.ts";
import { isProgramError } from "../wal/disk/disk_errors.ts";
import type { Disk, DiskFile } from "../wal/disk/disk_interface.ts";

export const ACCESS_FILE_NAME = "access.mfa";
export const ENTRY_BYTES = 8;
const MAGIC = 0x3141464d;
const CHECKSUM_AT = 0,
  MAGIC_AT = 1,
  HASH_KEY_AT = 4,
  COUNT_AT = 6,
  KIND_AT = 7,
  TICK_AT = 8,
  STAMP_AT = 9,
  HANDS_AT = 10;
const HEADER_BYTES = 64, INTERVALS_BYTES_MAX = 2 ** 19;
/** The file is synced in pieces, because one large sync would hold up those of the WAL. */
const SYNC_BYTES = 8 * 2 ** 20;

const buffer = new Int32Array(16_384);

export interface AccessSource {
  readonly store: Store;
  readonly settings: Settings;
  /** The server's clock. */
  nowMs(): number;
}

/** Returns a number that changes when keys are added, removed or used. */
export function accessChecksum({ shards, disk }: Store): number {
  let checksum = 0;
  collectEntries(
    shards,
    disk.isOn,
    buffer,
    (entries) => checksum = crc32(bytesOf(entries), checksum),
  );
  return checksum;
}

/** Writes the file's contents. Throws on a disk error. */
export function writeAccessFile(file: DiskFile, source: AccessSource, sequence: number): void {
  const { store } = source;
  let offset = HEADER_BYTES, checksum = 0;
  const append = (bytes: Uint8Array): void => {
    file.write(bytes, offset);
    checksum = crc32(bytes, checksum);
    offset += bytes.length;
    if (offset % SYNC_BYTES < bytes.length) file.sync();
  };
  collectEntries(store.shards, store.disk.isOn, buffer, (entries) => append(bytesOf(entries)));
  // Read the clock last, because a key that is ahead of it would look oldest.
  const { kind, tick, stamp } = readClock(source), header = new Int32Array(HEADER_BYTES / 4);
  header[MAGIC_AT] = MAGIC;
  new Float64Array(header.buffer)[1] = sequence;
  header.set(
    [...store.hashKey, (offset - HEADER_BYTES) / ENTRY_BYTES, kind, tick, stamp],
    HASH_KEY_AT,
  );
  header.set(HAND_WORDS.map((at) => store.eviction[0].words[at]), HANDS_AT);
  append(deflateRawSync(bytesOf(store.accessClock.intervals()), { level: 1 }));
  header[CHECKSUM_AT] = crc32(bytesOf(header.subarray(MAGIC_AT)), checksum);
  file.write(bytesOf(header), 0);
}

/** Returns the last WAL record that the file reflects, or Infinity if it cannot be read. */
export function accessFileSequence(disk: Disk): number {
  let file: DiskFile | undefined;
  try {
    file = disk.openToRead(ACCESS_FILE_NAME);
    return new Float64Array(readHeader(file).buffer)[1];
  } catch {
    return Infinity;
  } finally {
    file?.close();
  }
}

/** Returns about how many keys the previous run had, or 0 if the file cannot be read. */
export function accessFileKeyCount(disk: Disk): number {
  let file: DiskFile | undefined;
  try {
    file = disk.openToRead(ACCESS_FILE_NAME);
    return Math.min(readHeader(file)[COUNT_AT] >>> 0, file.sizeBytes() / ENTRY_BYTES);
  } catch {
    return 0;
  } finally {
    file?.close();
  }
}

/**
 * Applies the file to the loaded keys, if it exists and suits the policy. Yields between short
 * steps.
 */
export function* restoreAccess(
  disk: Disk,
  source: AccessSource,
  warn: (text: string) => void,
): Generator<void, void> {
  const { store, settings } = source;
  let file: DiskFile | undefined, history: AccessHistory;
  try {
    if (store.diskTotals().entries === 0 || !disk.list().includes(ACCESS_FILE_NAME)) return;
    file = disk.openToRead(ACCESS_FILE_NAME);
    const header = readHeader(file);
    if (familyOf(header[KIND_AT]) !== familyOf(readClock(source).kind)) return;
    history = yield* readHistory(file, header, store);
  } catch (error) {
    if (isProgramError(error)) throw error;
    return warn(
      `${disk.path}/${ACCESS_FILE_NAME} is ignored (${(error as Error).message}): ` +
        "eviction does not know which keys were used",
    );
  } finally {
    file?.close();
  }
  const { stamp } = readClock(source);
  for (const shard of store.shards) yield* history.restore(shard, stamp, settings.isAdmitting);
}

function readHeader(file: DiskFile): Int32Array {
  const header = new Int32Array(HEADER_BYTES / 4);
  file.read(bytesOf(header), 0);
  if (header[MAGIC_AT] !== MAGIC) throw new Error("its format is unknown");
  return header;
}

/**
 * Reads the entries, and resumes the store's clock. Throws, without a change, if the file is
 * corrupt.
 */
function* readHistory(
  file: DiskFile,
  header: Int32Array,
  store: Store,
): Generator<void, AccessHistory> {
  const count = header[COUNT_AT] >>> 0, end = HEADER_BYTES + count * ENTRY_BYTES;
  const restBytes = file.sizeBytes() - end;
  if (restBytes <= 0 || restBytes > INTERVALS_BYTES_MAX) throw new Error("its size is wrong");
  const history = new AccessHistory(count, header.slice(HASH_KEY_AT, COUNT_AT), header[STAMP_AT]);
  let checksum = 0;
  for (let offset = HEADER_BYTES; offset < end; offset += buffer.byteLength) {
    const entries = buffer.subarray(0, (end - offset) / 4);
    file.read(bytesOf(entries), offset);
    checksum = crc32(bytesOf(entries), checksum);
    history.add(entries);
    yield;
  }
  const deflated = new Uint8Array(restBytes);
  file.read(deflated, end);
  checksum = crc32(bytesOf(header.subarray(MAGIC_AT)), crc32(deflated, checksum));
  if ((checksum | 0) !== header[CHECKSUM_AT]) throw new Error("its checksum is wrong");
  const intervals = new Int32Array(new Uint8Array(inflateRawSync(deflated)).buffer);
  store.accessClock.resume(header[TICK_AT], intervals);
  for (const { words } of store.eviction) {
    HAND_WORDS.forEach((at, i) => words[at] = header[HANDS_AT + i]);
  }
  return history;
}

function readClock(
  { store, settings, nowMs }: AccessSource,
): { kind: number; tick: number; stamp: number } {
  setCounting(settings.lfuLogFactor, settings.lfuDecayMinutes, nowMs());
  const kind = clockKindOf(settings.evictionPolicy, settings.isAdmitting),
    { tick } = store.accessClock;
  return { kind, tick, stamp: accessStamp(kind, tick, false) };
}

/** Returns the same number for kinds of clock that can stand in for each other. */
function familyOf(kind: number): number {
  return kind === BY_SEGMENT ? BY_RECENCY : kind;
}

function bytesOf({ buffer, byteOffset, byteLength }: Int32Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}
