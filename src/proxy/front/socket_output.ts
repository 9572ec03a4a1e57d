// The bytes that a connection has yet to send. It holds a buffer only while there are any.
import type { Socket } from "../../runtime/socket.ts";
import { type Bytes, NO_BYTES } from "../messages/body_source.ts";
import { type RequestMemory, SlowReader } from "../resources/waiting_output.ts";
import type { ConnectionHost } from "./front_connection.ts";

const BUFFER_BYTES_MIN = 4096;
/** Added to each power of two, so that a full piece fits together with its head or chunk size. */
const FRAMING_BYTES = 1024;
const TAB = 9;
const SPACE = 32;
const QUESTION_MARK = 63;
const DELETE = 127;

export interface OutputUser {
  /** What the current response holds in addition to its output. */
  readonly memory: RequestMemory | undefined;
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
  #reader: SlowReader | null = null;

  constructor(
    readonly socket: Socket,
    readonly host: Pick<ConnectionHost, "pool" | "waitingOutput">,
    readonly user: OutputUser,
  ) {}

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
    if (sentBytes === lengthBytes) this.host.pool.add(buffer);
    else void this.#write(buffer, sentBytes, lengthBytes);
    return sentBytes === lengthBytes;
  }

  /** Disconnects a client that does not read. */
  cut(): void {
    this.socket.abortWrite?.();
    this.user.close();
  }

  /** Stops counting a write. On the runtime's sockets it can outlast the connection. */
  endWait(): void {
    this.#reader?.end();
  }

  async #write(buffer: Bytes, start: number, end: number): Promise<void> {
    this.isWriting = true;
    this.#reader ??= new SlowReader(this.host.waitingOutput, this.cut.bind(this), this.socket);
    this.#reader.begin(buffer.length, this.user.memory);
    try {
      for (let at = start; at < end;) {
        this.stalledMs = 0;
        if (at > start) this.#reader.noteProgress();
        at += await this.socket.write(buffer.subarray(at, end));
      }
    } catch {
      return this.user.close();
    } finally {
      this.endWait();
      this.host.pool.add(buffer);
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
    this.#buffer = this.host.pool.take(size + FRAMING_BYTES);
    if (old !== NO_BYTES) {
      this.#buffer.set(old.subarray(0, at));
      this.host.pool.add(old);
    }
    return at;
  }
}
