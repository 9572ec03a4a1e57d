// The format in which messages travel between workers, back to back in one buffer.
//
//   int32 kind · int32 channel length · int32 data length · channel · data · padding to 4 bytes
import { copyShort } from "../bytes/short_copy.ts";
import { SENDING_BYTES_KEPT_MAX } from "../limits.ts";

const HEADER_BYTES = 12;
const INITIAL_BYTES = 1024;

/** The longest copy for which a loop over bytes is faster than a native copy. */
const LOOP_BYTES_MAX = 96;
/** The longest copy for which a loop over words is faster than a native copy. */
const WORDS_BYTES_MAX = 768;
/** A word-wise copy may overrun by up to 3 bytes. */
const COPY_OVERRUN_BYTES = 3;

/** Collects messages in a buffer, which is then consumed as a whole. */
export class MessageWriter {
  length = 0;
  #bytes = new Uint8Array(INITIAL_BYTES);
  #view = new DataView(this.#bytes.buffer);
  #isLent = false;

  /** Returns the encoded size of a message. */
  static sizeOf(channelBytes: number, dataBytes: number): number {
    return (HEADER_BYTES + channelBytes + dataBytes + 3) & ~3;
  }

  add(kind: number, channel: Uint8Array, data: Uint8Array): void {
    this.addFrom(kind, channel, 0, channel.length, data, 0, data.length, null);
  }

  /**
   * Like `add()`, but takes ranges, to avoid allocating subarrays. If `channelFrom` and `dataFrom`
   * are the same array, `sourceView` may be a view of it that is readable up to 3 bytes past the
   * ranges.
   */
  addFrom(
    kind: number,
    channelFrom: Uint8Array,
    channelStart: number,
    channelEnd: number,
    dataFrom: Uint8Array,
    dataStart: number,
    dataEnd: number,
    sourceView: DataView | null,
  ): void {
    const channelBytes = channelEnd - channelStart, dataBytes = dataEnd - dataStart;
    const at = this.length, end = at + MessageWriter.sizeOf(channelBytes, dataBytes);
    const endMax = end + COPY_OVERRUN_BYTES;
    if (this.#isLent) this.#use(Math.max(INITIAL_BYTES, endMax));
    else if (endMax > this.#bytes.length) this.#grow(endMax);
    const view = this.#view, bytes = this.#bytes;
    view.setInt32(at, kind, true);
    view.setInt32(at + 4, channelBytes, true);
    view.setInt32(at + 8, dataBytes, true);
    const channelAt = at + HEADER_BYTES, dataAt = channelAt + channelBytes;
    if (sourceView !== null && channelBytes + dataBytes <= WORDS_BYTES_MAX) {
      copyShort(sourceView, channelStart, channelEnd, view, channelAt);
      copyShort(sourceView, dataStart, dataEnd, view, dataAt);
    } else {
      copy(channelFrom, channelStart, channelEnd, bytes, channelAt);
      copy(dataFrom, dataStart, dataEnd, bytes, dataAt);
    }
    this.length = end;
  }

  /**
   * Passes all messages to `read` without copying, and empties the writer. Messages that `read`
   * adds go into a new buffer.
   */
  lend(read: (bytes: Uint8Array<ArrayBuffer>, end: number) => void): void {
    const lent = this.#bytes, end = this.length;
    this.length = 0;
    this.#isLent = true;
    read(lent, end);
    this.#isLent = false;
    if (this.#bytes === lent && lent.length > SENDING_BYTES_KEPT_MAX) this.#use(INITIAL_BYTES);
  }

  /** Returns a copy of all messages, and empties the writer. */
  take(): Uint8Array<ArrayBuffer> {
    const taken = this.#bytes.slice(0, this.length);
    this.length = 0;
    // Do not keep a large buffer just because of one long message.
    if (this.#bytes.length > SENDING_BYTES_KEPT_MAX) this.#use(INITIAL_BYTES);
    return taken;
  }

  #grow(lengthMin: number): void {
    const old = this.#bytes;
    this.#use(Math.max(lengthMin, old.length * 2));
    this.#bytes.set(old.subarray(0, this.length));
  }

  #use(length: number): void {
    this.#bytes = new Uint8Array(length);
    this.#view = new DataView(this.#bytes.buffer);
    this.#isLent = false;
  }
}

function copy(from: Uint8Array, start: number, end: number, to: Uint8Array, at: number): void {
  if (end - start > LOOP_BYTES_MAX) to.set(from.subarray(start, end), at);
  else for (let i = start; i < end; i++) to[at++] = from[i];
}

/** Reads messages one at a time. The fields describe the current message. */
export class MessageReader {
  kind = 0;
  channelStart = 0;
  dataStart = 0;
  dataEnd = 0;
  /** A view of `bytes`. */
  readonly view: DataView;
  #next: number;
  #end: number;

  constructor(readonly bytes: Uint8Array<ArrayBuffer>, start: number, end: number) {
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#next = start;
    this.#end = end;
  }

  /** Restarts with the messages in `[start, end)`. */
  begin(start: number, end: number): void {
    this.#next = start;
    this.#end = end;
  }

  /** Reads the next message. Returns false at the end. */
  read(): boolean {
    const at = this.#next, view = this.view;
    if (at === this.#end) return false;
    this.kind = view.getInt32(at, true);
    this.channelStart = at + HEADER_BYTES;
    this.dataStart = this.channelStart + view.getInt32(at + 4, true);
    this.dataEnd = this.dataStart + view.getInt32(at + 8, true);
    this.#next = at + ((this.dataEnd - at + 3) & ~3);
    return true;
  }

  /** Reads the next message only if it has the same kind and channel. */
  readSame(): boolean {
    const at = this.#next, { bytes, kind, channelStart, dataStart } = this, view = this.view;
    if (at === this.#end || view.getInt32(at, true) !== kind) return false;
    const length = dataStart - channelStart, start = at + HEADER_BYTES;
    if (view.getInt32(at + 4, true) !== length) return false;
    for (let i = 0; i < length; i++) {
      if (bytes[start + i] !== bytes[channelStart + i]) return false;
    }
    return this.read();
  }
}
