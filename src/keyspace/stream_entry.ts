// Encoding of the fields of a stream entry.
//
// They are stored as in the WAL and snapshots: a MessagePack array of alternating fields and
// values, each a `bin`.
import { ID_BYTES_MAX, type StreamId, writeStreamId } from "../bytes/stream_id.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import type { Stream } from "../store/store.ts";
import type { CommandArguments } from "./arguments.ts";

const INITIAL_BYTES = 1024;
const BYTES_KEPT_MAX = 1_048_576;
/** The longest header of the array or of a string. */
const HEADER_BYTES_MAX = 5;
const FIXARRAY = 0x90;
const ARRAY_16 = 0xdc;
const ARRAY_32 = 0xdd;
const BIN_8 = 0xc4;
const BIN_16 = 0xc5;
const BIN_32 = 0xc6;
/** Up to this length a byte loop is faster than a native copy. */
const BYTE_LOOP_MAX = 48;
const NO_BYTES = new Uint8Array(0);

/** Encodes into bytes `[0, end)` of its own buffer. */
export class StreamEntryWriter {
  bytes = new Uint8Array(INITIAL_BYTES);
  /** The same buffer as words. */
  words = new Int32Array(this.bytes.buffer);
  end = 0;

  /** Starts an array of `strings` strings whose lengths add up to `stringBytes`. */
  begin(strings: number, stringBytes: number): void {
    const bytesMax = stringBytes + (strings + 1) * HEADER_BYTES_MAX;
    if (this.bytes.length < bytesMax) {
      this.#allocate(bytesMax * 2 < BYTES_KEPT_MAX ? bytesMax * 2 : bytesMax);
      // Release an oversized buffer after this command. Commands run synchronously, so it has ended
      // when the microtask runs.
      if (bytesMax > BYTES_KEPT_MAX) queueMicrotask(() => this.#allocate(INITIAL_BYTES));
    }
    this.end = 0;
    if (strings < 16) this.bytes[this.end++] = FIXARRAY | strings;
    else {
      this.#writeHeader(
        strings < 65_536 ? ARRAY_16 : ARRAY_32,
        strings,
        strings < 65_536 ? 2 : 4,
      );
    }
  }

  #allocate(bytes: number): void {
    this.words = new Int32Array((bytes + 3) >>> 2);
    this.bytes = new Uint8Array(this.words.buffer);
  }

  add(from: Uint8Array, start: number, end: number): void {
    const { bytes } = this, length = end - start;
    if (length < 256) {
      bytes[this.end++] = BIN_8;
      bytes[this.end++] = length;
    } else this.#writeHeader(length < 65_536 ? BIN_16 : BIN_32, length, length < 65_536 ? 2 : 4);
    if (length > BYTE_LOOP_MAX) bytes.set(from.subarray(start, end), this.end);
    else for (let at = this.end; start < end; at++, start++) bytes[at] = from[start];
    this.end += length;
  }

  /** Encodes the command's arguments, starting at index `from`. */
  takeArguments(c: CommandArguments, from: number): void {
    const { argCount } = c;
    let stringBytes = 0;
    for (let i = from; i < argCount; i++) stringBytes += c.argEnd(i) - c.argStart(i);
    this.begin(argCount - from, stringBytes);
    for (let i = from; i < argCount; i++) this.add(c.bytes, c.argStart(i), c.argEnd(i));
  }

  /** Writes a type byte, followed by a big-endian number of `size` bytes. */
  #writeHeader(typeByte: number, number: number, size: number): void {
    this.bytes[this.end++] = typeByte;
    for (let shift = size * 8 - 8; shift >= 0; shift -= 8) {
      this.bytes[this.end++] = number >>> shift;
    }
  }
}

/** Iterates over an entry's fields and values. It stays in bounds even during a torn read. */
export class StreamEntryReader {
  /** The number of strings in the entry: a name and a value for each field. */
  strings = 0;
  bytes: Uint8Array = NO_BYTES;
  /** The current string is `bytes[start..end)`. */
  start = 0;
  end = 0;
  #last = 0;

  begin(bytes: Uint8Array, start: number, end: number): this {
    this.bytes = bytes;
    this.end = start;
    this.#last = end;
    const typeByte = bytes[this.end++],
      size = typeByte === ARRAY_16 ? 2 : typeByte === ARRAY_32 ? 4 : 0;
    this.strings = Math.min(size === 0 ? typeByte & 15 : this.#number(size), end - start);
    return this;
  }

  next(): void {
    const typeByte = this.bytes[this.end++];
    const length = typeByte === BIN_8
      ? this.bytes[this.end++]
      : this.#number(typeByte === BIN_16 ? 2 : 4);
    this.start = Math.min(this.#last, this.end);
    this.end = Math.min(this.#last, this.start + length);
  }

  #number(size: number): number {
    let number = 0;
    for (let i = 0; i < size; i++) number = number * 256 + this.bytes[this.end++];
    return number;
  }
}

const idBytes = new Uint8Array(ID_BYTES_MAX);

export function replyId(reply: ReplyWriter, id: StreamId): void {
  reply.bulk(idBytes, 0, writeStreamId(id, idBytes, 0));
}

const reader = new StreamEntryReader();

/** Replies with the stream's current entry: its ID, fields and values. */
export function replyEntry(reply: ReplyWriter, stream: Stream): void {
  reply.array(2);
  replyId(reply, stream.id);
  replyFields(reply, stream);
}

/** Replies with the fields and values of the stream's current entry. */
export function replyFields(reply: ReplyWriter, stream: Stream): void {
  stream.readEntry();
  reader.begin(stream.bytes, stream.start, stream.end);
  reply.array(reader.strings);
  for (let i = reader.strings; i > 0; i--) {
    reader.next();
    reply.bulk(reader.bytes, reader.start, reader.end);
  }
  // A long entry was read into a copy. Drop the references, so that the copy does not outlive the
  // reply.
  reader.bytes = stream.bytes = stream.shard.u8;
}
