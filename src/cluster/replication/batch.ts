// A batch: one record of a group's log. It is a frame as the log on disk has them, with what its readers judge by.
//
//   0  frame's header, with other meanings where a file has its own:
//        origin: the group    epoch: its number    segment's id: 64 random bits of the epoch
//        first sequence: number of the batch in its epoch    synced sequence: 0
//  48  u64 oldestMs    56  u64 clockMs    64  what the kind has
//
// A claim has, instead of effects, the record that counted last, and who claims:
//
//   0  u64 sequence   8  u64 number   16  u64 id of its epoch   24  u32 its epoch   28  u32 length   32  text, zeros
import {
  FRAME_GROUPS,
  FRAME_HEADER_BYTES,
  type FrameHeader,
  isFrameWhole,
  readFrameHeader,
  writeFrameHeader,
} from "../../wal/files/frame.ts";

/** In front of what the kind has. */
export const BATCH_HEAD_BYTES = FRAME_HEADER_BYTES + 16;
const CLAIM_HEAD_BYTES = 32;
const SPACE = 0x20;

// Kinds of frames that no file has; 0 is groups.
/** A piece of a group that is longer than a record. Its last piece says that it has one group, the others none. */
export const BATCH_PART = 3;
/** A node leads from here on, if it counts. */
export const BATCH_CLAIM = 4;
/** The primary answers nobody any more. */
export const BATCH_RESIGN = 5;
/** A claim after the log has lost its end: all state begins with the snapshot that it names. */
export const BATCH_RENEWED = 6;

/** Slots of the group change: see `slot_ledger.ts`. */
export const BATCH_SLOTS = 7;

/** One reign of a primary. The random bits, drawn by its claim, tell apart what two histories call by one number. */
export interface Epoch {
  readonly number: number;
  readonly id: bigint;
}

/** A record that counted, by its place and by what it says of itself. */
export interface CountedRecord {
  readonly sequence: number;
  readonly epoch: Epoch;
  /** Of the batch in its epoch; a claim has 0. */
  readonly number: number;
}

/** Where a log begins: nobody has led yet. */
export const NO_RECORD: CountedRecord = { sequence: 0, epoch: { number: 0, id: 0n }, number: 0 };

export interface Claim {
  /** The record that counted last, to whoever claims. */
  readonly after: CountedRecord;
  readonly node: string;
  /** Where all state begins; "" where it goes on. */
  readonly snapshot: string;
}

export interface BatchFacts {
  readonly kind: number;
  readonly group: number;
  readonly epoch: Epoch;
  readonly number: number;
  readonly groups: number;
  /** The earliest time by which a worker of the primary still judged what has expired. */
  readonly oldestMs: number;
  /** The primary's time at which its lease ends. */
  readonly clockMs: number;
}

export interface Batch extends BatchFacts {
  readonly bytes: Uint8Array;
  /** What the kind has, in `bytes`. */
  readonly start: number;
  readonly end: number;
  /** Of a claim. */
  readonly claim: Claim | null;
}

/** Writes the head at `bytes[0..BATCH_HEAD_BYTES)`, over what the kind has behind it up to the end. */
export function writeBatchHead(bytes: Uint8Array, facts: BatchFacts): void {
  const { kind, group, epoch, number, groups } = facts;
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  view.setBigUint64(FRAME_HEADER_BYTES, BigInt(Math.floor(facts.oldestMs)), true);
  view.setBigUint64(FRAME_HEADER_BYTES + 8, BigInt(Math.floor(facts.clockMs)), true);
  writeFrameHeader(
    bytes,
    {
      groups,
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

/** A batch without effects: it renews the lease, or resigns. */
export function encodeEmpty(facts: Omit<BatchFacts, "groups">): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(BATCH_HEAD_BYTES);
  writeBatchHead(bytes, { ...facts, groups: 0 });
  return bytes;
}

/** A batch that holds a text instead of effects. */
export function encodeText(
  facts: Omit<BatchFacts, "groups">,
  text: string,
): Uint8Array<ArrayBuffer> {
  const encoded = new TextEncoder().encode(text);
  const bytes = new Uint8Array(BATCH_HEAD_BYTES + paddedTo8(encoded)).fill(SPACE);
  bytes.set(encoded, BATCH_HEAD_BYTES);
  writeBatchHead(bytes, { ...facts, groups: 0 });
  return bytes;
}

export function decodeText({ bytes, start, end }: Batch): string {
  return new TextDecoder().decode(bytes.subarray(start, end)).trimEnd();
}

/** A claim; with a snapshot it is one that renews the log. */
export function encodeClaim(
  facts: Pick<BatchFacts, "group" | "epoch" | "oldestMs" | "clockMs">,
  { after, node, snapshot }: Claim,
): Uint8Array<ArrayBuffer> {
  const text = new TextEncoder().encode(snapshot === "" ? node : `${node} ${snapshot}`);
  const at = BATCH_HEAD_BYTES, bytes = new Uint8Array(at + CLAIM_HEAD_BYTES + paddedTo8(text));
  const view = new DataView(bytes.buffer);
  view.setBigUint64(at, BigInt(after.sequence), true);
  view.setBigUint64(at + 8, BigInt(after.number), true);
  view.setBigUint64(at + 16, after.epoch.id, true);
  view.setUint32(at + 24, after.epoch.number, true);
  view.setUint32(at + 28, text.length, true);
  bytes.set(text, at + CLAIM_HEAD_BYTES);
  const kind = snapshot === "" ? BATCH_CLAIM : BATCH_RENEWED;
  writeBatchHead(bytes, { ...facts, kind, number: 0, groups: 0 });
  return bytes;
}

/** The batch that a record is, null if it is none or not whole. Its bytes are not copied. */
export function decodeBatch(bytes: Uint8Array): Batch | null {
  if (bytes.length < BATCH_HEAD_BYTES) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const header = readFrameHeader(view, 0);
  if (header === null || FRAME_HEADER_BYTES + header.payloadBytes !== bytes.length) return null;
  if (!isFrameWhole(bytes, 0, header)) return null;
  const isClaim = header.kind === BATCH_CLAIM || header.kind === BATCH_RENEWED;
  const claim = isClaim ? decodeClaim(bytes, view) : null;
  if (isClaim && claim === null) return null;
  return {
    ...factsOf(header),
    oldestMs: Number(view.getBigUint64(FRAME_HEADER_BYTES, true)),
    clockMs: Number(view.getBigUint64(FRAME_HEADER_BYTES + 8, true)),
    bytes,
    start: BATCH_HEAD_BYTES,
    end: bytes.length,
    claim,
  };
}

/** Whether the batch changes what a node holds: it has effects, a piece of some, or slots. */
export function hasEffects({ kind }: BatchFacts): boolean {
  return kind === FRAME_GROUPS || kind === BATCH_PART || kind === BATCH_SLOTS;
}

export function isSameEpoch(a: Epoch, b: Epoch): boolean {
  return a.number === b.number && a.id === b.id;
}

export function isSameRecord(a: CountedRecord, b: CountedRecord): boolean {
  return a.sequence === b.sequence && a.number === b.number && isSameEpoch(a.epoch, b.epoch);
}

function factsOf(header: FrameHeader): Omit<BatchFacts, "oldestMs" | "clockMs"> {
  return {
    kind: header.kind,
    group: header.origin,
    epoch: { number: header.epoch, id: header.segmentId },
    number: header.firstSequence,
    groups: header.groups,
  };
}

function decodeClaim(bytes: Uint8Array, view: DataView): Claim | null {
  const at = BATCH_HEAD_BYTES, textAt = at + CLAIM_HEAD_BYTES;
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
