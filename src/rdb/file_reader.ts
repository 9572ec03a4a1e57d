// A streaming reader for RDB files. It finds each key and the bounds of its value, without decoding
// the value.
//
//   "REDIS0011" or "VALKEY080" | keys and metadata, each after a type byte | 255 | checksum
import { GATHERED_VALUE_BYTES_MIN } from "../limits.ts";
import { Crc64 } from "./crc64.ts";
import { ENCODED_LZF } from "./encoding.ts";
import { FOOTER_BYTES, writeFooter } from "./footer.ts";
import { foreignTypeName, VALKEY_TYPE_MAX, VERSION_VALKEY } from "./foreign_types.ts";
import { unpack } from "./lzf.ts";
import { KEY_METADATA } from "./module.ts";
import { RdbReader } from "./reader.ts";
import { decodeIndex, INDEX_FIELD, type SavedIndex } from "./saved_index.ts";

const EOF = 255;
const SELECT_DATABASE = 254;
const EXPIRES_AT_S = 253;
const EXPIRES_AT_MS = 252;
const RESIZE = 251;
const AUXILIARY = 250;
const FREQUENCY = 249;
const IDLE = 248;
const MODULE_AUXILIARY = 247;
const FUNCTION = 245;
/** A cluster slot and its key counts. */
const SLOT = 244;
/**
 * The opcode of a slot migration in progress, in Valkey's files. Redis uses it for key metadata.
 */
const SLOT_IMPORT = KEY_METADATA;

const HEADER_BYTES = 9;
const CHECKSUM_BYTES = 8;
/** The first version with a checksum. */
const VERSION_WITH_CHECKSUM = 5;
const BUFFER_BYTES = 4_194_304;
const RUN_BYTES = 262_144;
/** The size of the buffer for short decompressed strings, whose lengths fit in 14 bits. */
const UNPACKED_BYTES = 16_384;
/** A longer string means that the file is corrupt. */
const STRING_BYTES_MAX = 2 ** 32;

/**
 * The layout of each value type. `s` is a string, `l` a length, `d` a double as text, `m` a module
 * value, `x` a stream, `a` an array, and a digit that many bytes. Parentheses stand for a count,
 * followed by that many repetitions.
 */
const SHAPES: Readonly<Record<number, string>> = {
  0: "s",
  1: "(s)",
  2: "(s)",
  3: "(sd)",
  4: "(ss)",
  5: "(s8)",
  7: "m",
  9: "s",
  10: "s",
  11: "s",
  12: "s",
  13: "s",
  14: "(s)",
  15: "x",
  16: "s",
  17: "s",
  18: "(ls)",
  19: "x",
  20: "s",
  21: "x",
  22: "(ss8)",
  24: "8(lss)",
  25: "8s",
  26: "x",
  27: "x",
  28: "a",
};
/** Stream types. Redis 7.0 added metadata for streams and groups, and 7.2 for consumers. */
const STREAM_2 = 19;
const STREAM_3 = 21;
/** Redis 8.6 added producers, and 8.8 entries released by XNACK. */
const STREAM_4 = 26;
const STREAM_5 = 27;
const ARRAY_INTEGER = 1;
const ARRAY_FLOAT = 2;
const decoder = new TextDecoder();

/**
 * SHAPES in parsed form: `bytes` to skip first, the parts to repeat for `each` element, and the
 * parts that occur `once`.
 */
const PARSED_SHAPES = Object.fromEntries(
  Object.entries(SHAPES).map(([type, shape]) => {
    const [head, bytes, each] = /^(\d?)(?:\((\w+)\))?/.exec(shape)!;
    return [type, { bytes: Number(bytes), each, once: shape.slice(head.length) }];
  }),
);

/** Consecutive elements or nodes of a collection, between two offsets of the file. */
export interface ElementRun {
  readonly start: number;
  readonly end: number;
  readonly count: number;
}

/** The position of a collection in the file. `headBytes` precede its number of elements. */
export interface ValueLayout {
  readonly type: number;
  readonly start: number;
  readonly headBytes: number;
  readonly runs: readonly ElementRun[];
  end: number;
}

export class RdbFileReader {
  /** A larger collection is not buffered, and has a `layout` instead of a `value`. */
  valueBytesMax: number = GATHERED_VALUE_BYTES_MIN;
  layout: ValueLayout | null = null;
  /** Receives all bytes of such a collection in order, for input that cannot be read again. */
  onUnbuffered: (bytes: Uint8Array) => void = () => {};
  /** The file's RDB version, which is passed to RESTORE with each value. */
  readonly version: number;
  /** The key that `next()` found is `keyIn[keyStart..keyEnd)`. */
  keyIn: Uint8Array;
  keyStart = 0;
  keyEnd = 0;
  type = 0;
  /** The key's expiry time in Unix milliseconds, or 0 if it has none. */
  expiresAtMs = 0;
  /** Is added to the expiry times of keys, if the file's writer had another clock. */
  clockOffsetMs = 0;
  database = 0;
  /** The code of the function libraries read so far. */
  readonly libraries: Uint8Array[] = [];
  /** The search indexes that mayfly has saved. */
  readonly indexes: SavedIndex[] = [];
  /** The data that modules have stored outside of keys, each starting with the module type's ID. */
  readonly moduleData: Uint8Array[] = [];
  /** The file's properties that concern replication. */
  readonly properties = new Map<string, string>();
  /** The number of bytes read from the file. */
  readBytes = 0;

  /** Whether other data may follow the RDB data, as in an AOF. */
  isPreamble = false;
  /** The file offset at which such other data starts. */
  endBytes = 0;

  /** The string that `openText()` found. */
  textIn: Uint8Array;
  textStart = 0;
  textEnd = 0;

  readonly #read: (into: Uint8Array) => number | null;
  readonly #verifiesChecksum: boolean;
  readonly #unpacked = new Uint8Array(UNPACKED_BYTES);
  /** The read buffer. Its contents change with each call. */
  bytes = new Uint8Array(BUFFER_BYTES);
  #view = new DataView(this.bytes.buffer);
  #at = 0;
  #end = 0;
  /** The first offset that a refill must keep. The bytes before it are no longer needed. */
  #keepFrom = 0;
  #valueStart = 0;
  /** The checksum of everything before `#checksumEnd`. */
  readonly #sum = new Crc64();
  #checksumEnd = 0;

  /**
   * `read` fills its argument as far as it can, and returns null at the end of the file.
   * `verifiesChecksum` enables checksum verification. Throws if the data is not an RDB file.
   */
  constructor(read: (into: Uint8Array) => number | null, verifiesChecksum = true) {
    this.#read = read;
    this.#verifiesChecksum = verifiesChecksum;
    this.keyIn = this.textIn = this.bytes;
    this.#ensureBuffered(HEADER_BYTES);
    const prefix = decoder.decode(this.bytes.subarray(0, HEADER_BYTES));
    if (prefix.startsWith("VCS")) {
      throw new Error(
        "it is a compressed file of Valkey 9.2, which cannot be parsed: run CONFIG SET " +
          "rdbcompression lzf there, and write it again with BGSAVE or BGREWRITEAOF",
      );
    }
    const found = /^(?:REDIS|VALKEY)(\d{3,4})$/.exec(prefix);
    if (found === null) throw new Error("it is not an RDB file: it does not start with REDIS");
    this.version = Number(found[1]);
    this.#at = HEADER_BYTES;
  }

  /**
   * Advances to the next key. Returns false at the end. Throws if the file is corrupt or has an
   * unknown type.
   */
  next(): boolean {
    this.expiresAtMs = 0;
    this.layout = null;
    for (;;) {
      this.#keepFrom = this.#at;
      const type = this.#readByte();
      switch (type) {
        case EOF:
          this.#checkEnd();
          return false;
        case SELECT_DATABASE:
          this.database = this.#readLength();
          break;
        case EXPIRES_AT_S:
          this.#ensureBuffered(4);
          this.expiresAtMs = this.#view.getUint32(this.#at, true) * 1000;
          this.#at += 4;
          break;
        case EXPIRES_AT_MS:
          this.#ensureBuffered(8);
          // Clamp the time, because 0 means no expiry here, and numbers above 2^53 would not be
          // exact.
          this.expiresAtMs = Math.min(
            Math.max(1, Number(this.#view.getBigInt64(this.#at, true)) + this.clockOffsetMs),
            Number.MAX_SAFE_INTEGER,
          );
          this.#at += 8;
          break;
        case RESIZE:
          this.#skipParts("ll");
          break;
        case SLOT:
          this.#skipParts("lll");
          break;
        case SLOT_IMPORT:
          if (this.version >= VERSION_VALKEY) this.#skipSlotImport();
          else this.#skipKeyMetadata();
          break;
        case AUXILIARY: {
          const name = decoder.decode(this.#readString()), value = this.#readString();
          if (name.startsWith("repl-")) this.properties.set(name, decoder.decode(value));
          if (name === INDEX_FIELD) this.indexes.push(decodeIndex(value));
          break;
        }
        case FREQUENCY:
          this.#skip(1);
          break;
        case IDLE:
          this.#readLength();
          break;
        case MODULE_AUXILIARY:
          this.#skipParts("m");
          this.moduleData.push(this.bytes.slice(this.#keepFrom + 1, this.#at));
          break;
        case FUNCTION:
          this.libraries.push(this.#readString());
          break;
        default:
          this.#readEntry(type);
          return true;
      }
    }
  }

  #readEntry(type: number): void {
    const isForeign = this.version >= VERSION_VALKEY && type > VALKEY_TYPE_MAX;
    const shape = isForeign ? undefined : SHAPES[type];
    if (shape === undefined) {
      const name = foreignTypeName(type, this.version);
      throw new Error(
        `it has ${name} (type ${type}, RDB version ${this.version}), ` +
          "which cannot be parsed: stop the writers, and run mayfly import redis://HOST:PORT " +
          "without --follow, which copies all supported keys and names the others",
      );
    }
    this.type = type;
    // Keep the key in the buffer with its value, because most keys need no decoding.
    this.#keepFrom = this.#at;
    this.#skipString();
    const kind = this.bytes[this.#keepFrom] >> 6, keyBytes = this.#at - this.#keepFrom;
    const packed = kind < 2 ? null : this.#decoded(this.bytes.subarray(this.#keepFrom, this.#at));
    const key = packed === null ? null : packed.slice();
    if (shape === "s") this.#skipString();
    else if (shape === "x") this.#skipStream(type);
    else if (shape === "a") this.#skipArray();
    else this.#skipValue(type);
    if (this.layout !== null) return this.#release(this.layout);
    this.#valueStart = this.#keepFrom + keyBytes;
    this.keyIn = key ?? this.bytes;
    this.keyStart = key === null ? this.#keepFrom + 1 + kind : 0;
    this.keyEnd = key === null ? this.#valueStart : key.length;
  }

  get key(): Uint8Array {
    return this.keyIn.subarray(this.keyStart, this.keyEnd);
  }

  /** The encoded value, without its type byte. */
  get value(): Uint8Array {
    return this.bytes.subarray(this.#valueStart, this.#at);
  }

  /** The size of the value as a DUMP payload. */
  get payloadBytes(): number {
    return 1 + this.#at - this.#valueStart + FOOTER_BYTES;
  }

  writePayload(into: Uint8Array, at: number): void {
    into[at] = this.type;
    into.set(this.value, at + 1);
    writeFooter(into, at, at + this.payloadBytes - FOOTER_BYTES, this.version);
  }

  /**
   * Decodes a string value (type 0) into `textIn[textStart..textEnd)`, which is valid until the
   * next call.
   */
  openText(): void {
    const { bytes } = this, start = this.#valueStart, end = this.#at, kind = bytes[start] >> 6;
    this.textIn = bytes;
    this.textStart = start + 1 + kind;
    this.textEnd = end;
    if (kind < 2) return;
    const isUnpacked = bytes[start] === ENCODED_LZF && this.#unpackText(start + 1, end);
    if (!isUnpacked) this.textIn = this.#decoded(bytes.subarray(start, end));
    this.textStart = 0;
    if (!isUnpacked) this.textEnd = this.textIn.length;
  }

  /**
   * Decompresses a short string without allocating. These are common, because Redis compresses any
   * string above 20 bytes that shrinks. Returns false if it is long or corrupt.
   */
  #unpackText(start: number, end: number): boolean {
    const { bytes } = this, into = this.#unpacked;
    // The compressed and the plain length. Lengths of up to 14 bits take one or two bytes.
    const lengthsAt = start + 1 + (bytes[start] >> 6), lengthKind = bytes[lengthsAt] >> 6;
    if (bytes[start] >> 6 > 1 || lengthKind > 1) return false;
    const first = bytes[lengthsAt] & 0x3f;
    const length = lengthKind === 0 ? first : first << 8 | bytes[lengthsAt + 1];
    this.textIn = into;
    this.textEnd = length;
    return unpack(bytes, lengthsAt + 1 + lengthKind, end, into, length);
  }

  // ---- parts ------------------------------------------------------------------------------------

  #skipValue(type: number): void {
    const { bytes, each, once } = PARSED_SHAPES[type];
    if (each !== undefined) return this.#skipElements(each, bytes);
    this.#skip(bytes);
    this.#skipParts(once);
  }

  /** The file offset of the next byte. */
  get #offset(): number {
    return this.readBytes - (this.#end - this.#at);
  }

  /** Skips `headBytes`, a count, and that many elements. Sets `layout` if they are too large. */
  #skipElements(parts: string, headBytes: number): void {
    const start = this.#offset, keyBytes = this.#at - this.#keepFrom, runs: ElementRun[] = [];
    this.#skip(headBytes);
    for (let left = this.#readLength(); left > 0;) {
      const runStart = this.#offset;
      let count = 0;
      for (; count < left && this.#offset - runStart < RUN_BYTES; count++) this.#skipParts(parts);
      left -= count;
      const end = this.#offset;
      runs.push({ start: runStart, end, count });
      if (end - start <= this.valueBytesMax) continue;
      if (this.layout === null) {
        this.layout = { type: this.type, start, headBytes, runs, end };
        this.keyIn = this.#decoded(this.bytes.slice(this.#keepFrom, this.#keepFrom + keyBytes));
        this.keyStart = 0;
        this.keyEnd = this.keyIn.length;
        this.#keepFrom += keyBytes;
      }
      this.#release(this.layout);
    }
  }

  /** Lets the next refill drop the part of a large collection that has been read. */
  #release(layout: ValueLayout): void {
    this.onUnbuffered(this.bytes.subarray(this.#keepFrom, this.#at));
    this.#keepFrom = this.#at;
    layout.end = this.#offset;
  }

  #skipParts(parts: string): void {
    for (let i = 0; i < parts.length; i++) {
      const part = parts[i];
      if (part === "s") this.#skipString();
      else if (part === "l") this.#readLength();
      else if (part === "m") {
        this.#readLength();
        this.#skipModule();
      } else if (part === "d") {
        // A double as text. The lengths 253 to 255 stand for NaN and the infinities.
        const length = this.#readByte();
        if (length < 253) this.#skip(length);
      } else this.#skip(Number(part));
    }
  }

  /** Skips the parts of a module value, up to its end marker. */
  #skipModule(): void {
    for (;;) {
      const part = this.#readLength();
      if (part === 0) return;
      if (part <= 2) this.#readLength();
      else if (part === 3) this.#skip(4);
      else if (part === 4) this.#skip(8);
      else this.#skipString();
    }
  }

  #skipKeyMetadata(): void {
    for (let classes = this.#readLength(); classes > 0; classes--) {
      this.#skip(4);
      this.#skipModule();
    }
  }

  /** Skips the migration's name and its slot ranges. */
  #skipSlotImport(): void {
    this.#skipString();
    for (let ranges = this.#readLength(); ranges > 0; ranges--) this.#skipParts("ll");
  }

  /** Skips the optional insertion index, and each element's index, tag, and number or string. */
  #skipArray(): void {
    let count = this.#readLength();
    if (this.#readLength() !== 0) this.#readLength();
    for (; count > 0; count--) {
      this.#readLength();
      const tag = this.#readLength();
      this.#skipParts(tag === ARRAY_INTEGER || tag === ARRAY_FLOAT ? "8" : "s");
    }
  }

  #skipStream(type: number): void {
    this.#skipElements("ss", 0);
    // The length and last ID. Newer types add the first ID, the highest deleted ID, and the number
    // of entries ever added.
    this.#skipParts(type >= STREAM_2 ? "llllllll" : "lll");
    for (let groups = this.#readLength(); groups > 0; groups--) {
      this.#skipParts(type >= STREAM_2 ? "slll" : "sll");
      for (let pending = this.#readLength(); pending > 0; pending--) {
        this.#skip(24);
        this.#readLength();
      }
      for (let consumers = this.#readLength(); consumers > 0; consumers--) {
        this.#skipString();
        this.#skip(type >= STREAM_3 ? 16 : 8);
        this.#skipIds();
      }
      if (type >= STREAM_5) this.#skipIds();
    }
    if (type < STREAM_4) return;
    this.#skipParts("ll");
    for (let producers = this.#readLength(); producers > 0; producers--) {
      this.#skipString();
      for (let ids = this.#readLength(); ids > 0; ids--) this.#skipParts("sll");
    }
    this.#skipParts("ll");
  }

  #skipIds(): void {
    this.#skip(16 * this.#readLength());
  }

  #readString(): Uint8Array {
    // Relative to the mark, because a refill moves the buffer's contents.
    const from = this.#at - this.#keepFrom;
    this.#skipString();
    const bytes = this.bytes.subarray(this.#keepFrom + from, this.#at), kind = bytes[0] >> 6;
    if (kind === 0) return bytes.slice(1);
    return kind === 1 ? bytes.slice(2) : this.#decoded(bytes).slice();
  }

  #decoded(bytes: Uint8Array): Uint8Array {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const text = new RdbReader(view, 0, bytes.length, STRING_BYTES_MAX).string();
    if (text === null) throw new Error("a string is corrupt");
    return text;
  }

  #skipString(): void {
    const first = this.#readByte();
    if (first < 0x40) return this.#skip(first);
    if (first < 0xc0) {
      this.#at--;
      return this.#skip(this.#readLength());
    }
    if (first === 0xc3) {
      const packedBytes = this.#readLength();
      this.#readLength();
      return this.#skip(packedBytes);
    }
    if (first > 0xc3) throw new Error("a string is corrupt");
    this.#skip(1 << (first & 3));
  }

  #readLength(): number {
    const first = this.#readByte(), kind = first >> 6;
    if (kind === 0) return first;
    if (kind === 1) return (first & 0x3f) << 8 | this.#readByte();
    const bytes = first === 0x80 ? 4 : first === 0x81 ? 8 : 0;
    if (bytes === 0) throw new Error("a length is corrupt");
    this.#ensureBuffered(bytes);
    const at = this.#at;
    this.#at += bytes;
    return bytes === 4 ? this.#view.getUint32(at) : Number(this.#view.getBigUint64(at));
  }

  #readByte(): number {
    if (this.#at === this.#end) this.#ensureBuffered(1);
    return this.bytes[this.#at++];
  }

  #skip(count: number): void {
    if (this.#at + count > this.#end) this.#ensureBuffered(count);
    this.#at += count;
  }

  /** Throws if the checksum does not match, or if data follows it. */
  #checkEnd(): void {
    this.#keepFrom = this.#at;
    this.#addToSum();
    if (this.version >= VERSION_WITH_CHECKSUM) {
      this.#ensureBuffered(CHECKSUM_BYTES);
      const { bytes } = this, end = this.#at + CHECKSUM_BYTES;
      // With `rdbchecksum no`, the checksum is zero.
      const hasChecksum = this.#verifiesChecksum &&
        bytes.subarray(this.#at, end).some((byte) => byte !== 0);
      if (hasChecksum && !this.#sum.isAt(bytes, this.#at)) {
        throw new Error("it is corrupt: checksum mismatch");
      }
      this.#at = end;
    }
    this.endBytes = this.#offset;
    if (!this.isPreamble && (this.#at < this.#end || (this.#read(this.bytes) ?? 0) > 0)) {
      throw new Error(
        "commands follow its keys: if it is an append-only file, give it the extension .aof",
      );
    }
  }

  #addToSum(): void {
    if (this.#verifiesChecksum) this.#sum.add(this.bytes, this.#checksumEnd, this.#keepFrom);
    this.#checksumEnd = this.#keepFrom;
  }

  /**
   * Ensures that `count` more bytes are buffered, and keeps everything from the mark on. Throws if
   * the file ends first.
   */
  #ensureBuffered(count: number): void {
    if (this.#at + count <= this.#end) return;
    if (count > STRING_BYTES_MAX) throw new Error("a length is corrupt");
    this.#addToSum();
    const kept = this.#end - this.#keepFrom, needed = this.#at - this.#keepFrom + count;
    let target = this.bytes;
    const capacity = target.byteLength;
    if (needed > capacity) target = new Uint8Array(Math.max(needed, capacity * 2));
    target.set(this.bytes.subarray(this.#keepFrom, this.#end));
    this.bytes = target;
    this.#view = new DataView(target.buffer);
    this.#at -= this.#keepFrom;
    this.#keepFrom = this.#checksumEnd = 0;
    this.#end = kept;
    while (this.#at + count > this.#end) {
      const read = this.#read(target.subarray(this.#end));
      if (read === null || read === 0) throw new Error("it is truncated");
      this.#end += read;
      this.readBytes += read;
    }
  }
}
