// The byte stream that carries a copy of keys, to another shard group or into a backup.
//
// It is a sequence of messages, each a u32 payload length, a u8 type and the payload. The stream is
// cut into pieces without regard to message boundaries.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import type { Work } from "../../runtime/pacing.ts";
import { DATABASE, EFFECT_KINDS, KEY, SEARCH_INDEX } from "../../wal/effect_kinds.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import { paddedTo8, RECORD_HEADER_BYTES, recordBytes } from "../../wal/record.ts";

/** A message of JSON: `Definitions` in a migration, and `BackupManifest` in a backup. */
export const COPY_HEADER = 1;
/** A message of effects, which must be applied in order. */
export const COPY_EFFECTS = 2;

/** The offset of the database in an effect, after the array header and the kind. */
export const DATABASE_AT = 2;

const HEADER_BYTES = 5;
/** The bytes of effects that are visited in one step. */
const STEP_BYTES = 1_048_576;

export interface CopyMessage {
  readonly type: number;
  readonly payload: Uint8Array;
}

/** A queue of messages that copies their bytes only when they are taken. */
export class CopyEncoder {
  length = 0;
  readonly #chunks: Uint8Array[] = [];

  /** Queues a message without copying the payload, which must not change afterwards. */
  add(type: number, payload: Uint8Array): void {
    this.push(messageHeader(type, payload.length));
    this.push(payload);
  }

  push(bytes: Uint8Array): void {
    if (bytes.length > 0) this.#chunks.push(bytes);
    this.length += bytes.length;
  }

  take(count: number): Uint8Array {
    const chunks = this.#chunks;
    let whole = 0, left = count;
    while (left > 0 && chunks[whole]!.length <= left) left -= chunks[whole++]!.length;
    const taken = chunks.splice(0, whole);
    if (left > 0) {
      taken.push(chunks[0]!.subarray(0, left));
      chunks[0] = chunks[0]!.subarray(left);
    }
    this.length -= count;
    return joinBytes(taken);
  }
}

export function messageHeader(type: number, payloadBytes: number): Uint8Array {
  const header = new Uint8Array(HEADER_BYTES);
  new DataView(header.buffer).setUint32(0, payloadBytes, true);
  header[4] = type;
  return header;
}

export class CopyDecoder {
  readonly #header = new Uint8Array(HEADER_BYTES);
  /** The header or payload that is arriving, and how much of it has arrived. */
  #target = this.#header;
  #filled = 0;

  /** Returns the messages that this piece completes. */
  add(piece: Uint8Array): CopyMessage[] {
    const header = this.#header;
    const messages: CopyMessage[] = [];
    for (let at = 0;; this.#filled = 0) {
      const part = piece.subarray(at, at + this.#target.length - this.#filled);
      this.#target.set(part, this.#filled);
      this.#filled += part.length;
      at += part.length;
      if (this.#filled < this.#target.length) return messages;
      if (this.#target === header) {
        this.#target = new Uint8Array(new DataView(header.buffer).getUint32(0, true));
      } else {
        messages.push({ type: header[4]!, payload: this.#target });
        this.#target = header;
      }
    }
  }
}

/** Receives an effect, `[start, end)` of the bytes, which `reader` has decoded. */
export type EffectVisitor = (reader: EffectReader, start: number, end: number) => void;

/** Visits the effects of the WAL records in `bytes[start..end)`, which include their headers. */
export function* visitRecords(
  bytes: Uint8Array,
  start: number,
  end: number,
  visit: EffectVisitor,
): Work {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const reader = new EffectReader(bytes, false);
  let stepEnd = start + STEP_BYTES;
  for (let at = start; at < end; at = start + paddedTo8(at - start)) {
    const length = recordBytes(view.getInt32(at, true), view.getInt32(at + 4, true));
    at += RECORD_HEADER_BYTES;
    for (const last = at + length; at < last;) {
      const next = readEffect(reader, at, last);
      visit(reader, at, next);
      at = next;
      if (at < stepEnd) continue;
      stepEnd = at + STEP_BYTES;
      yield null;
    }
  }
}

export function visitEffects(bytes: Uint8Array, visit: EffectVisitor): void {
  const reader = new EffectReader(bytes, false);
  for (let at = 0; at < bytes.length;) {
    const next = readEffect(reader, at, bytes.length);
    visit(reader, at, next);
    at = next;
  }
}

/** Reads the effect at `start`, and returns its end. Throws if it is malformed. */
export function readEffect(reader: EffectReader, start: number, end: number): number {
  const next = reader.next(start, end);
  if (next < 0) throw new Error(`cannot decode an effect: ${reader.error}`);
  return next;
}

/** Whether effects of this kind change one key. */
export function changesKey(kind: number): boolean {
  const { parts } = EFFECT_KINDS[kind]!;
  return (parts & DATABASE) !== 0 && (parts & KEY) !== 0 && kind !== SEARCH_INDEX;
}
