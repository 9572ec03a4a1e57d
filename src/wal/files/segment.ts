// The names and headers of the files in a data directory.
//
//   wal-<first sequence, 16 hex digits>.log    the records from that sequence on
//   snapshot-<sequence, 16 hex digits>.mfs     all keys, as of that sequence or later
//   *.tmp                                      incomplete files, which recovery ignores
//
//    0  8 bytes "MAYFLYW1" or "MAYFLYS1"    8  u32 format version   12  u32 flags
//   16  16 bytes server ID                 32  u64 first sequence   40  u64 file ID
//   48  12 bytes reserved                  60  u32 CRC-32 of the preceding 60 bytes
//
// All numbers are little-endian. The header is followed by the frames of `frame.ts`.
import { crc32 } from "node:zlib";

export const FILE_HEADER_BYTES = 64;
/** The versions of new files without blocks. Segments of version 1 have no renames and patches. */
const SNAPSHOT_VERSION = 1;
const SEGMENT_VERSION = 2;
/** The version of a snapshot or segment that may have blocks of rows. */
const BLOCK_VERSION = 3;
/** The server reads all versions from 1 to this one. */
export const LATEST_FILE_VERSION = BLOCK_VERSION;
/**
 * The flag of a segment that was started after a WAL failure. Such a segment is valid only together
 * with a snapshot whose sequence is at least the segment's first.
 */
export const AFTER_FAILURE = 1;
const MAGIC_WAL = "MAYFLYW1";
const MAGIC_SNAPSHOT = "MAYFLYS1";

export interface FileHeader {
  readonly isSnapshot: boolean;
  readonly flags: number;
  readonly serverId: Uint8Array;
  readonly firstSequence: number;
  readonly segmentId: bigint;
  /** Whether the file may have blocks of rows. */
  readonly hasBlocks?: boolean;
}

export function segmentName(firstSequence: number): string {
  return `wal-${hex(firstSequence)}.log`;
}

export function snapshotName(sequence: number): string {
  return `snapshot-${hex(sequence)}.mfs`;
}

/** Returns the sequence number in a file name, or null if the file is not of this kind. */
export function sequenceOfName(name: string, kind: "wal" | "snapshot"): number | null {
  const pattern = kind === "wal" ? /^wal-([0-9a-f]{16})\.log$/ : /^snapshot-([0-9a-f]{16})\.mfs$/;
  const match = pattern.exec(name);
  if (match === null) return null;
  const sequence = parseInt(match[1]!, 16);
  return Number.isSafeInteger(sequence) ? sequence : null;
}

/** Selects the file names of one kind, sorted by sequence number. */
export function filesOf(names: readonly string[], kind: "wal" | "snapshot"): string[] {
  return names.filter((name) => sequenceOfName(name, kind) !== null).sort();
}

function hex(sequence: number): string {
  return sequence.toString(16).padStart(16, "0");
}

function versionOf({ isSnapshot, hasBlocks }: FileHeader): number {
  if (hasBlocks === true) return BLOCK_VERSION;
  return isSnapshot ? SNAPSHOT_VERSION : SEGMENT_VERSION;
}

export function encodeFileHeader(
  header: FileHeader,
  version: number = versionOf(header),
): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(FILE_HEADER_BYTES), view = new DataView(bytes.buffer);
  bytes.set(new TextEncoder().encode(header.isSnapshot ? MAGIC_SNAPSHOT : MAGIC_WAL));
  view.setUint32(8, version, true);
  view.setUint32(12, header.flags, true);
  bytes.set(header.serverId, 16);
  view.setBigUint64(32, BigInt(header.firstSequence), true);
  view.setBigUint64(40, header.segmentId, true);
  view.setUint32(60, crc32(bytes.subarray(0, 60)), true);
  return bytes;
}

/** Parses a file header, or returns the reason why it is invalid. */
export function decodeFileHeader(
  bytes: Uint8Array,
): { readonly ok: FileHeader } | { readonly error: string } {
  if (bytes.length < FILE_HEADER_BYTES) return { error: `only ${bytes.length} bytes long` };
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const magic = new TextDecoder().decode(bytes.subarray(0, 8));
  if (magic !== MAGIC_WAL && magic !== MAGIC_SNAPSHOT) return { error: "not a mayfly file header" };
  if (view.getUint32(60, true) !== crc32(bytes.subarray(0, 60))) {
    return { error: "header checksum mismatch" };
  }
  const version = view.getUint32(8, true);
  if (version < 1 || version > LATEST_FILE_VERSION) {
    return { error: `format version ${version}, this mayfly reads up to ${LATEST_FILE_VERSION}` };
  }
  return {
    ok: {
      isSnapshot: magic === MAGIC_SNAPSHOT,
      flags: view.getUint32(12, true),
      serverId: bytes.slice(16, 32),
      firstSequence: Number(view.getBigUint64(32, true)),
      segmentId: view.getBigUint64(40, true),
      ...version >= BLOCK_VERSION && { hasBlocks: true },
    },
  };
}

/** Returns a random file ID. */
export function randomId(): bigint {
  return crypto.getRandomValues(new BigUint64Array(1))[0];
}
