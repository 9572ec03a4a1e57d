// A batch is one record of the replication log: a WAL frame with fields for the election.
//
//   0  frame header, with these fields reused:
//        origin: shard group    epoch: its number    segment ID: the epoch's 64 random bits
//        first sequence: the batch's number in its epoch    synced sequence: 0
//  48  u64 oldestMs    56  u64 clockMs    64  payload
//
// The payload of a claim names the last committed record and the candidate:
//
//   0  u64 sequence   8  u64 number   16  u64 epoch ID   24  u32 epoch   28  u32 length
//   32  text, zeros
import {
  FRAME_HEADER_BYTES,
  FRAME_RECORDS,
  type FrameHeader,
  isFrameValid,
  readFrameHeader,
  writeFrameHeader,
} from "../../wal/files/frame.ts";
import { RECORD_HEADER_BYTES } from "../../wal/record.ts";

/** Bytes before the payload. */
export const BATCH_HEADER_BYTES = FRAME_HEADER_BYTES + 16;
const CLAIM_HEADER_BYTES = 32;
const SPACE = 0x20;

// Frame kinds that occur only in the replication log. Kind 0 holds WAL records.
/** Part of a WAL record that exceeds one batch. `groups` is 1 in the last part, else 0. */
export const BATCH_PART = 3;
/** A node claims to be primary from here on. */
export const BATCH_CLAIM = 4;
/** The primary has stopped serving. */
export const BATCH_RESIGN = 5;
/**
 * A renewal, which is a claim after the log has lost records. All nodes restart from the snapshot
 * that it names.
 */
export const BATCH_RENEWED = 6;

/** A change of slot ownership; see `migration/slot_table.ts`. */
export const BATCH_SLOTS = 7;
/** A change of the catalog; see `catalog.ts`. */
export const BATCH_CATALOG = 8;

/** One primary's term. The random ID distinguishes equal numbers in diverged histories. */
export interface Epoch {
  readonly number: number;
  readonly id: bigint;
}

/** Identifies a committed record by its position and its header. */
export interface CommittedRecord {
  readonly sequence: number;
  readonly epoch: Epoch;
  /** The batch's number in its epoch; 0 for a claim. */
  readonly number: number;
}

/** The position before the first record. */
export const NO_RECORD: CommittedRecord = { sequence: 0, epoch: { number: 0, id: 0n }, number: 0 };

export interface Claim {
  /** The last committed record, as the candidate sees it. */
  readonly after: CommittedRecord;
  readonly node: string;
  /** For a renewal, the ID of the snapshot that all nodes load. "" for an ordinary claim. */
  readonly snapshot: string;
}

export interface BatchHeader {
  readonly kind: number;
  readonly group: number;
  readonly epoch: Epoch;
  readonly number: number;
  /** The number of WAL records that the batch completes. */
  readonly groups: number;
  /** The earliest time that a worker of the primary may still use for expiry. */
  readonly oldestMs: number;
  /** When the mandate ends, by the primary's clock. */
  readonly clockMs: number;
}

export interface Batch extends BatchHeader {
  readonly bytes: Uint8Array;
  /** The payload's offsets in `bytes`. */
  readonly start: number;
  readonly end: number;
  /** Null unless the batch is a claim. */
  readonly claim: Claim | null;
}

/** Writes the header and checksum in front of the payload, which must already be in `bytes`. */
export function writeBatchHeader(bytes: Uint8Array, fields: BatchHeader): void {
  const { kind, group, epoch, number, groups } = fields;
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  view.setBigUint64(FRAME_HEADER_BYTES, BigInt(Math.floor(fields.oldestMs)), true);
  view.setBigUint64(FRAME_HEADER_BYTES + 8, BigInt(Math.floor(fields.clockMs)), true);
  writeFrameHeader(
    bytes,
    {
      records: groups,
      firstSequence: number,
      syncedSequence: 0,
      segmentId: epoch.id,
      kind,
      origin: group,
      epoch: epoch.number,
    },
    [bytes.subarray(FRAME_HEADER_BYTES)],
  );
}

/** A batch without effects, to renew the mandate or to resign. */
export function encodeEmpty(fields: Omit<BatchHeader, "groups">): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(BATCH_HEADER_BYTES);
  writeBatchHeader(bytes, { ...fields, groups: 0 });
  return bytes;
}

/** A batch whose payload is text. */
export function encodeText(
  fields: Omit<BatchHeader, "groups">,
  text: string,
): Uint8Array<ArrayBuffer> {
  const encoded = new TextEncoder().encode(text);
  const bytes = new Uint8Array(BATCH_HEADER_BYTES + paddedTo8(encoded)).fill(SPACE);
  bytes.set(encoded, BATCH_HEADER_BYTES);
  writeBatchHeader(bytes, { ...fields, groups: 0 });
  return bytes;
}

export function decodeText({ bytes, start, end }: Batch): string {
  return new TextDecoder().decode(bytes.subarray(start, end)).trimEnd();
}

/** Encodes a claim. One that names a snapshot renews the log. */
export function encodeClaim(
  fields: Pick<BatchHeader, "group" | "epoch" | "oldestMs" | "clockMs">,
  { after, node, snapshot }: Claim,
): Uint8Array<ArrayBuffer> {
  const text = new TextEncoder().encode(snapshot === "" ? node : `${node} ${snapshot}`);
  const at = BATCH_HEADER_BYTES, bytes = new Uint8Array(at + CLAIM_HEADER_BYTES + paddedTo8(text));
  const view = new DataView(bytes.buffer);
  view.setBigUint64(at, BigInt(after.sequence), true);
  view.setBigUint64(at + 8, BigInt(after.number), true);
  view.setBigUint64(at + 16, after.epoch.id, true);
  view.setUint32(at + 24, after.epoch.number, true);
  view.setUint32(at + 28, text.length, true);
  bytes.set(text, at + CLAIM_HEADER_BYTES);
  const kind = snapshot === "" ? BATCH_CLAIM : BATCH_RENEWED;
  writeBatchHeader(bytes, { ...fields, kind, number: 0, groups: 0 });
  return bytes;
}

/** Decodes a record without copying it. Returns null if it is damaged. */
export function decodeBatch(bytes: Uint8Array): Batch | null {
  if (bytes.length < BATCH_HEADER_BYTES) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const header = readFrameHeader(view, 0);
  if (header === null || FRAME_HEADER_BYTES + header.payloadBytes !== bytes.length) return null;
  if (!isFrameValid(bytes, 0, header)) return null;
  const isClaim = header.kind === BATCH_CLAIM || header.kind === BATCH_RENEWED;
  const claim = isClaim ? decodeClaim(bytes, view) : null;
  if (isClaim && claim === null) return null;
  return {
    ...fieldsOf(header),
    oldestMs: Number(view.getBigUint64(FRAME_HEADER_BYTES, true)),
    clockMs: Number(view.getBigUint64(FRAME_HEADER_BYTES + 8, true)),
    bytes,
    start: BATCH_HEADER_BYTES,
    end: bytes.length,
    claim,
  };
}

/**
 * Whether replicas apply the batch. They apply mandate renewals too, because these carry clock
 * times.
 */
export function hasEffects({ kind }: BatchHeader): boolean {
  return kind === FRAME_RECORDS || kind === BATCH_PART || kind === BATCH_SLOTS ||
    kind === BATCH_CATALOG;
}

/** Whether the batch changes keys or slots. Empty WAL records only confirm the primary. */
export function changesData({ kind, groups, start, end }: Batch): boolean {
  if (kind === FRAME_RECORDS) return end - start > groups * RECORD_HEADER_BYTES;
  return kind === BATCH_PART || kind === BATCH_SLOTS;
}

/** The position of a batch that is committed at `sequence`. */
export function recordOf(sequence: number, { epoch, number }: BatchHeader): CommittedRecord {
  return { sequence, epoch, number };
}

export function isSameEpoch(a: Epoch, b: Epoch): boolean {
  return a.number === b.number && a.id === b.id;
}

export function isSameRecord(a: CommittedRecord, b: CommittedRecord): boolean {
  return a.sequence === b.sequence && a.number === b.number && isSameEpoch(a.epoch, b.epoch);
}

function fieldsOf(header: FrameHeader): Omit<BatchHeader, "oldestMs" | "clockMs"> {
  return {
    kind: header.kind,
    group: header.origin,
    epoch: { number: header.epoch, id: header.segmentId },
    number: header.firstSequence,
    groups: header.records,
  };
}

function decodeClaim(bytes: Uint8Array, view: DataView): Claim | null {
  const at = BATCH_HEADER_BYTES, textAt = at + CLAIM_HEADER_BYTES;
  if (bytes.length < textAt) return null;
  const textBytes = view.getUint32(at + 28, true);
  if (textAt + textBytes > bytes.length) return null;
  const text = new TextDecoder().decode(bytes.slice(textAt, textAt + textBytes));
  const [node, snapshot = ""] = text.split(" ");
  return {
    after: {
      sequence: Number(view.getBigUint64(at, true)),
      number: Number(view.getBigUint64(at + 8, true)),
      epoch: { id: view.getBigUint64(at + 16, true), number: view.getUint32(at + 24, true) },
    },
    node: node!,
    snapshot,
  };
}

function paddedTo8(text: Uint8Array): number {
  return (text.length + 7) & ~7;
}
