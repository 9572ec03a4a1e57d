// The RDB encoding of module data. The only values that are supported are JSON documents.
//
//   type 7 | 0x81, 8 bytes of module type and version | parts, each after an opcode | 0
import { jsonErrorOffset } from "../bytes/json_syntax.ts";
import { cborToJson } from "./cbor_json.ts";
import { LENGTH_64_BITS } from "./encoding.ts";
import type { RdbReader } from "./reader.ts";
import type { RdbWriter } from "./writer.ts";

export const TYPE_MODULE = 7;
/** Since Redis 8.6, modules can attach metadata to a key. It precedes the value's type. */
export const KEY_METADATA = 243;
const ID_BYTES = 9;
const METADATA_CLASS_BYTES = 4;
/** A module type's ID is a name of nine 6-bit letters, and a 10-bit encoding version. */
const NAME_LETTERS = 9;
const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const VERSION_BITS = 10n;
const PART_END = 0, PART_UNSIGNED = 2, PART_FLOAT = 3, PART_DOUBLE = 4, PART_STRING = 5;

const JSON_NAME = "ReJSON-RL";
/**
 * RedisJSON's encoding versions: text with an index name, text alone (RedisJSON 2.0), and CBOR
 * (RedisJSON 8.8).
 */
const JSON_WITH_INDEX = 2, JSON_TEXT = 3, JSON_CBOR = 4;
const JSON_ID =
  [...JSON_NAME].reduce((id, letter) => id << 6n | BigInt(LETTERS.indexOf(letter)), 0n) <<
    VERSION_BITS | BigInt(JSON_TEXT);
const NOTHING = new Uint8Array(0);
const decoder = new TextDecoder();

/** A JSON document. */
export class JsonText {
  constructor(readonly text: Uint8Array) {}
}

/** A value of an unsupported type. `name` describes it in error messages, such as "a value". */
export class UnknownType {
  constructor(readonly type: number, readonly name: string) {}
}

/** Reads the parts that a module has saved. After a malformed part, all reads return zero. */
export class ModuleReader {
  #isMalformed = false;

  private constructor(
    readonly reader: RdbReader,
    readonly name: string,
    readonly version: number,
  ) {}

  /** Reads the module type's ID. Returns null if it is malformed. */
  static open(reader: RdbReader): ModuleReader | null {
    const { view, at, end } = reader;
    if (at + ID_BYTES > end || view.getUint8(at) !== LENGTH_64_BITS) return null;
    const id = view.getBigUint64(at + 1);
    let name = "";
    for (let letter = NAME_LETTERS - 1; letter >= 0; letter--) {
      name += LETTERS[Number(id >> VERSION_BITS + BigInt(letter * 6) & 63n)];
    }
    reader.at += ID_BYTES;
    return new ModuleReader(reader, name, Number(BigInt.asUintN(Number(VERSION_BITS), id)));
  }

  unsigned(): number {
    return this.#part(PART_UNSIGNED, () => this.reader.length()) ?? 0;
  }

  double(): number {
    return this.#part(PART_DOUBLE, () => this.reader.float()) ?? 0;
  }

  string(): Uint8Array {
    return this.#part(PART_STRING, () => this.reader.string()) ?? NOTHING;
  }

  /** Reads a string without the zero byte that C code may have saved with it. */
  text(): string {
    return decoder.decode(this.string()).replace(/\0$/, "");
  }

  texts(): string[] {
    return this.list(() => this.text());
  }

  /** Reads a count, and that many items. */
  list<Item>(read: () => Item): Item[] {
    const items: Item[] = [], count = this.unsigned();
    while (items.length < count && !this.#isMalformed) items.push(read());
    return items;
  }

  /** Whether the remaining parts are all integers. Does not advance the reader. */
  holdsOnlyCounts(): boolean {
    const ahead = this.reader.from(this.reader.at);
    let part = ahead.length();
    while (part === PART_UNSIGNED) part = ahead.length() === null ? null : ahead.length();
    return part === PART_END;
  }

  /** Reads the end marker. Returns whether everything was well-formed. */
  end(): boolean {
    return this.#part(PART_END, () => true) ?? false;
  }

  #part<Value>(opcode: number, read: () => Value | null): Value | null {
    const value = this.#isMalformed || this.reader.length() !== opcode ? null : read();
    this.#isMalformed = value === null;
    return value;
  }
}

/** Reads a module value. Returns null if it is malformed, or its text is not valid JSON. */
export function readModule(reader: RdbReader): JsonText | UnknownType | null {
  const parts = ModuleReader.open(reader);
  if (parts === null) return null;
  const { name, version } = parts;
  if (name !== JSON_NAME) return new UnknownType(TYPE_MODULE, `a value of the module type ${name}`);
  if (version < JSON_WITH_INDEX || version > JSON_CBOR) {
    return new UnknownType(TYPE_MODULE, `a JSON document in encoding version ${version}`);
  }
  const stored = parts.string();
  if (version === JSON_WITH_INDEX && parts.unsigned() > 0) parts.string(), parts.string();
  if (!parts.end()) return null;
  const text = version === JSON_CBOR ? cborToJson(stored, (bytes) => reader.expand(bytes)) : stored;
  return text !== null && jsonErrorOffset(text) < 0 ? new JsonText(text) : null;
}

/** Skips a key's metadata, after its opcode. Returns false if it is malformed. */
export function skipKeyMetadata(reader: RdbReader): boolean {
  for (let classes = reader.length() ?? 0; classes > 0; classes--) {
    reader.at += METADATA_CLASS_BYTES;
    for (let part = reader.length(); part !== PART_END; part = reader.length()) {
      if (part === null || part > PART_STRING) return false;
      if (part === PART_STRING) reader.string();
      else if (part <= PART_UNSIGNED) reader.length();
      else reader.at += part === PART_FLOAT ? 4 : 8;
    }
  }
  return reader.at < reader.end;
}

/** Writes a JSON document, including the type byte. */
export function writeJson(writer: RdbWriter, text: Uint8Array): void {
  writer.byte(TYPE_MODULE);
  writer.byte(LENGTH_64_BITS);
  for (let shift = 56n; shift >= 0n; shift -= 8n) writer.byte(Number(JSON_ID >> shift & 255n));
  writer.length(PART_STRING);
  writer.string(text, 0, text.length);
  writer.length(PART_END);
}
