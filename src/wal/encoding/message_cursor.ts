// A bounds-checked reader for the MessagePack values that effects consist of.
import { BIN_16, BIN_32, BIN_8, FLOAT_64, HIGH_WORD, NIL, UINT_64 } from "../record.ts";

export class MessageCursor {
  /** The last time read, in Unix milliseconds. 0 means never. */
  expiresAtMs = 0;
  /** The last score read. */
  score = 0;
  protected readonly bytes: Uint8Array;
  protected readonly view: DataView;
  /** The read offset and its limit. */
  protected at = 0;
  protected end = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  /** Reads one byte. Returns 256 at the end of the input. */
  protected byte(): number {
    return this.at < this.end ? this.bytes[this.at++] : 256;
  }

  /** Skips over a `bin` and returns its length, or −1 if it is missing or truncated. */
  protected bin(): number {
    const typeByte = this.byte();
    let count: number;
    if (typeByte === BIN_8 && this.at + 1 <= this.end) {
      count = this.bytes[this.at++];
    } else if (typeByte === BIN_16 && this.at + 2 <= this.end) {
      count = this.view.getUint16(this.at);
      this.at += 2;
    } else if (typeByte === BIN_32 && this.at + 4 <= this.end) {
      count = this.view.getUint32(this.at);
      this.at += 4;
    } else return -1;
    if (this.at + count > this.end) return -1;
    this.at += count;
    return count;
  }

  /** Reads the number of a list element. Returns `implied` for nil, and NaN if it is malformed. */
  protected readNumber(implied: number): number {
    const typeByte = this.byte();
    if (typeByte === NIL) return implied;
    if (typeByte !== FLOAT_64 || this.at + 8 > this.end) return NaN;
    this.at += 8;
    return this.view.getFloat64(this.at - 8);
  }

  /** Reads a score into `score`. Returns false if it is missing or NaN. */
  protected readScore(): boolean {
    if (this.byte() !== FLOAT_64 || this.at + 8 > this.end) return false;
    this.score = this.view.getFloat64(this.at);
    this.at += 8;
    return this.score === this.score;
  }

  protected time(): boolean {
    const typeByte = this.byte();
    if (typeByte < 128) {
      this.expiresAtMs = typeByte;
      return typeByte === 0;
    }
    if (typeByte !== UINT_64 || this.at + 8 > this.end) return false;
    this.expiresAtMs = this.view.getUint32(this.at) * HIGH_WORD + this.view.getUint32(this.at + 4);
    this.at += 8;
    return true;
  }
}
