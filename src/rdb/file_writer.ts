// A streaming writer for RDB files, which it builds from DUMP payloads.
import type { EditableFile, WriteResult } from "./collection_writer.ts";
import { Crc64 } from "./crc64.ts";
import { FOOTER_BYTES } from "./footer.ts";
import { TYPE_STRING } from "./payload.ts";
import { encodeIndex, INDEX_FIELD, type SavedIndex } from "./saved_index.ts";
import { RdbWriter } from "./writer.ts";

const EOF = 255;
const SELECT_DATABASE = 254;
const EXPIRES_AT_MS = 252;
const AUXILIARY = 250;
const LIBRARY = 245;
const BUFFER_BYTES = 1_048_576;
/** The overhead of one key: database, expiry time, type and key length. */
const HEADER_BYTES_MAX = 32;
/** Up to this length a byte loop is faster than a native copy. */
const LOOP_BYTES_MAX = 48;
const encoder = new TextEncoder();

export class RdbFileWriter {
  readonly #write: (bytes: Uint8Array) => void;
  readonly #buffer = new Uint8Array(BUFFER_BYTES);
  readonly #view = new DataView(this.#buffer.buffer);
  #filled = 0;
  #checksum = new Crc64();
  #database = -1;

  /** `write` must consume its bytes before it returns, because the buffer is reused. */
  constructor(write: (bytes: Uint8Array) => void, header = "REDIS0010") {
    this.#write = write;
    this.append(encoder.encode(header));
  }

  /** Writes a key with its DUMP payload. An `expiresAtMs` of 0 means no expiry. */
  entry(database: number, key: Uint8Array, payload: Uint8Array, expiresAtMs: number): void {
    this.beginEntry(database, key, payload[0], expiresAtMs);
    this.append(payload, 1, payload.byteLength - FOOTER_BYTES);
  }

  /** Writes a key with a string and no expiry. */
  string(database: number, key: Uint8Array, value: Uint8Array): void {
    const length = new RdbWriter(HEADER_BYTES_MAX);
    length.length(value.length);
    this.beginEntry(database, key, TYPE_STRING, 0);
    this.append(length.finish(0));
    this.append(value);
  }

  /** Writes everything before a key's encoded value, which the caller then appends. */
  beginEntry(database: number, key: Uint8Array, type: number, expiresAtMs: number): void {
    const bytes = this.#buffer, view = this.#view;
    if (this.#filled + HEADER_BYTES_MAX > BUFFER_BYTES) this.#flush();
    let at = this.#filled;
    if (database !== this.#database) {
      bytes[at++] = SELECT_DATABASE;
      if (database >= 64) bytes[at++] = 0x40 | database >> 8;
      bytes[at++] = database;
      this.#database = database;
    }
    if (expiresAtMs !== 0) {
      bytes[at++] = EXPIRES_AT_MS;
      view.setUint32(at, expiresAtMs % 2 ** 32, true);
      view.setUint32(at + 4, Math.floor(expiresAtMs / 2 ** 32), true);
      at += 8;
    }
    bytes[at++] = type;
    const keyBytes = key.length;
    if (keyBytes < 64) bytes[at++] = keyBytes;
    else if (keyBytes < 16_384) {
      bytes[at++] = 0x40 | keyBytes >> 8;
      bytes[at++] = keyBytes;
    } else {
      bytes[at++] = 0x80;
      view.setUint32(at, keyBytes);
      at += 4;
    }
    this.#filled = at;
    this.append(key);
  }

  /**
   * Lets `write` append a key directly to `file`, which this writer's output must go to. Unless it
   * succeeds, the key is removed again. Nothing else may be written meanwhile.
   */
  async largeEntry(
    file: EditableFile,
    database: number,
    expiresAtMs: number,
    write: () => Promise<WriteResult>,
  ): Promise<WriteResult> {
    this.#flush();
    const start = file.length, head = new RdbWriter();
    head.byte(SELECT_DATABASE);
    head.length(database);
    this.#database = -1;
    if (expiresAtMs !== 0) {
      head.byte(EXPIRES_AT_MS);
      head.time(expiresAtMs);
    }
    file.write(head.finish(0));
    const result = await write().catch((error) => {
      file.truncate(start);
      throw error;
    });
    if (result !== "written") file.truncate(start);
    this.#addToChecksum(file, start);
    return result;
  }

  /** Overwrites the header in `file`, which this writer's output must go to. */
  replaceHeader(file: EditableFile, header: string): void {
    this.#flush();
    file.write(encoder.encode(header), 0);
    this.#checksum = new Crc64();
    this.#addToChecksum(file, 0);
  }

  #addToChecksum(file: EditableFile, start: number): void {
    for (let at = start; at < file.length; at += BUFFER_BYTES) {
      const bytes = file.read(at, Math.min(file.length, at + BUFFER_BYTES));
      this.#checksum.add(bytes, 0, bytes.byteLength);
    }
  }

  /** Writes a function library. */
  library(code: Uint8Array): void {
    this.#metadata(LIBRARY, code);
  }

  index(index: SavedIndex): void {
    this.#metadata(AUXILIARY, encoder.encode(INDEX_FIELD), encodeIndex(index));
  }

  #metadata(opcode: number, ...strings: Uint8Array[]): void {
    const writer = new RdbWriter();
    writer.byte(opcode);
    for (const string of strings) writer.verbatim(string);
    this.append(writer.finish(0));
  }

  finish(): void {
    this.append(Uint8Array.of(EOF));
    this.#flush();
    const checksum = new Uint8Array(8);
    this.#checksum.write(checksum, 0);
    this.#write(checksum);
  }

  append(from: Uint8Array, start = 0, end = from.byteLength): void {
    const count = end - start;
    if (this.#filled + count > BUFFER_BYTES) this.#flush();
    if (count > BUFFER_BYTES) return this.#emit(from.subarray(start, end));
    if (count > LOOP_BYTES_MAX) this.#buffer.set(from.subarray(start, end), this.#filled);
    else {
      const bytes = this.#buffer;
      for (let i = start, at = this.#filled; i < end; i++) bytes[at++] = from[i];
    }
    this.#filled += count;
  }

  #flush(): void {
    this.#emit(this.#buffer.subarray(0, this.#filled));
    this.#filled = 0;
  }

  #emit(bytes: Uint8Array): void {
    this.#checksum.add(bytes, 0, bytes.byteLength);
    this.#write(bytes);
  }
}
