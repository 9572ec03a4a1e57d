// The bytes that a connection has yet to send. It holds a buffer only while there are any.
import type { BufferPool } from "../../bytes/buffer_pool.ts";
import type { Socket } from "../../runtime/socket.ts";
import { type Bytes, NO_BYTES } from "../body_source.ts";

const BUFFER_BYTES_MIN = 4096;
/** Added to each power of two, so that a full piece fits together with its head or chunk size. */
const FRAMING_BYTES = 1024;
const TAB = 9;
const SPACE = 32;
const QUESTION_MARK = 63;
const DELETE = 127;

export interface OutputUser {
  /** Called when all bytes have been sent, if `flush()` has returned false. */
  onFlushed(): void;
  /** Called when a write has failed. */
  close(): void;
}

export class SocketOutput {
  isWriting = false;
  /** The bytes that have been added since the last write began. */
  lengthBytes = 0;
  /** The time since a write has made progress. The connection's sweep advances it. */
  stalledMs = 0;
  #buffer = NO_BYTES;

  constructor(readonly socket: Socket, readonly pool: BufferPool, readonly user: OutputUser) {}

  /** Appends Latin-1 text. */
  addText(text: string): void {
    const at = this.#extend(text.length);
    const buffer = this.#buffer;
    for (let i = 0; i < text.length; i++) buffer[at + i] = text.charCodeAt(i);
  }

  /** Appends a header line. Characters that could end it, as in a quoted file name, become "?". */
  addHeader(name: string, value: string): void {
    this.addText(name);
    this.addText(": ");
    const at = this.#extend(value.length);
    const buffer = this.#buffer;
    for (let i = 0; i < value.length; i++) {
      const code = value.charCodeAt(i);
      const isValid = code >= SPACE ? code <= 255 && code !== DELETE : code === TAB;
      buffer[at + i] = isValid ? code : QUESTION_MARK;
    }
    this.addText("\r\n");
  }

  add(bytes: Uint8Array): void {
    const at = this.#extend(bytes.length);
    this.#buffer.set(bytes, at);
  }

  /** Appends `count` bytes, which the caller must fill at once. */
  addSpace(count: number): Bytes {
    const at = this.#extend(count);
    return this.#buffer.subarray(at, at + count);
  }

  /** Starts to send what has been added. Returns true if nothing is left to send. */
  flush(): boolean {
    if (this.isWriting) return false;
    const { lengthBytes } = this;
    if (lengthBytes === 0) return true;
    const buffer = this.#buffer;
    this.#buffer = NO_BYTES;
    this.lengthBytes = 0;
    const sentBytes = this.socket.sendNow?.(buffer, lengthBytes) ?? 0;
    if (sentBytes === lengthBytes) this.pool.add(buffer);
    else void this.#write(buffer, sentBytes, lengthBytes);
    return sentBytes === lengthBytes;
  }

  async #write(buffer: Bytes, start: number, end: number): Promise<void> {
    this.isWriting = true;
    try {
      for (let at = start; at < end;) {
        this.stalledMs = 0;
        at += await this.socket.write(buffer.subarray(at, end));
      }
    } catch {
      return this.user.close();
    } finally {
      this.pool.add(buffer);
    }
    this.isWriting = false;
    if (this.flush()) this.user.onFlushed();
  }

  /** Returns the offset of `count` new bytes. */
  #extend(count: number): number {
    const at = this.lengthBytes;
    const old = this.#buffer;
    this.lengthBytes += count;
    if (this.lengthBytes <= old.length) return at;
    let size = BUFFER_BYTES_MIN;
    while (size + FRAMING_BYTES < this.lengthBytes) size *= 2;
    this.#buffer = this.pool.take(size + FRAMING_BYTES);
    if (old !== NO_BYTES) {
      this.#buffer.set(old.subarray(0, at));
      this.pool.add(old);
    }
    return at;
  }
}
