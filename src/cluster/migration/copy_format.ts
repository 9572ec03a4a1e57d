// The byte stream that carries a copy of keys, to another shard group or into a backup.
//
// It is a sequence of messages, each a u32 payload length, a u8 type and the payload. The stream is
// cut into pieces without regard to message boundaries.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { DATABASE, EFFECT_KINDS, KEY, SEARCH_INDEX } from "../../wal/effect_kinds.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import { paddedTo8, RECORD_HEADER_BYTES, recordBytes } from "../../wal/record.ts";

/** A message of JSON: `Definitions` in a migration, and `BackupManifest` in a backup. */
export const COPY_HEADER = 1;
/** A message of effects, which must be applied in order. */
export const COPY_EFFECTS = 2;

const HEADER_BYTES = 5;

export interface CopyMessage {
  readonly type: number;
  readonly payload: Uint8Array;
}

/** A queue of bytes that copies only when they are taken. */
class ByteQueue {
  length = 0;
  readonly #chunks: Uint8Array[] = [];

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

export class CopyEncoder extends ByteQueue {
  /** Queues a message without copying the payload, which must not change afterwards. */
  add(type: number, payload: Uint8Array): void {
    const header = new Uint8Array(HEADER_BYTES);
    new DataView(header.buffer).setUint32(0, payload.length, true);
    header[4] = type;
    this.push(header);
    this.push(payload);
  }
}

export class CopyDecoder {
  readonly #bytes = new ByteQueue();
  #header: DataView | null = null;

  /** Returns the messages that this piece completes. */
  add(piece: Uint8Array): CopyMessage[] {
    const bytes = this.#bytes, messages: CopyMessage[] = [];
    bytes.push(piece);
    for (;;) {
      if (this.#header === null && bytes.length >= HEADER_BYTES) {
        const header = bytes.take(HEADER_BYTES);
        this.#header = new DataView(header.buffer, header.byteOffset);
      }
      const length = this.#header?.getUint32(0, true) ?? Infinity;
      if (bytes.length < length) return messages;
      messages.push({ type: this.#header!.getUint8(4), payload: bytes.take(length) });
      this.#header = null;
    }
  }
}

/** Receives an effect, `[start, end)` of the bytes, which `reader` has decoded. */
export type EffectVisitor = (reader: EffectReader, start: number, end: number) => void;

/** Visits the effects of the WAL records in `bytes[start..end)`, which include their headers. */
export function visitRecords(
  bytes: Uint8Array,
  start: number,
  end: number,
  visit: EffectVisitor,
): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset), reader = new EffectReader(bytes);
  for (let at = start; at < end;) {
    const first = at + RECORD_HEADER_BYTES;
    const last = first + recordBytes(view.getInt32(at, true), view.getInt32(at + 4, true));
    visitEffects(reader, first, last, visit);
    at = start + paddedTo8(last - start);
  }
}

export function visitEffects(
  reader: EffectReader,
  start: number,
  end: number,
  visit: EffectVisitor,
): void {
  for (let at = start; at < end;) {
    const next = reader.next(at, end);
    if (next < 0) throw new Error(`cannot decode an effect: ${reader.error}`);
    visit(reader, at, next);
    at = next;
  }
}

/** Whether effects of this kind change one key. */
export function changesKey(kind: number): boolean {
  const { parts } = EFFECT_KINDS[kind]!;
  return (parts & DATABASE) !== 0 && (parts & KEY) !== 0 && kind !== SEARCH_INDEX;
}
