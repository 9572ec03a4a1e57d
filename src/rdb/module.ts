// The RDB encoding of module values. Only JSON documents are supported, which RedisJSON stores as
// text.
//
//   type 7 | 0x81, 8 bytes of module type and version | parts, each after an opcode | 0
import { jsonErrorOffset } from "../bytes/json_syntax.ts";
import { LENGTH_64_BITS } from "./encoding.ts";
import type { RdbReader } from "./reader.ts";
import type { RdbWriter } from "./writer.ts";

export const TYPE_MODULE = 7;
const ID_BYTES = 9;
/** A module type's ID is a name of nine 6-bit letters, and a 10-bit encoding version. */
const NAME_LETTERS = 9;
const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const VERSION_BITS = 10n;
const PART_END = 0;
const PART_STRING = 5;

const JSON_NAME = "ReJSON-RL";
/** Since RedisJSON 2.0, a document is stored as just its text. */
const JSON_VERSION = 3;
const JSON_ID =
  [...JSON_NAME].reduce((id, letter) => id << 6n | BigInt(LETTERS.indexOf(letter)), 0n) <<
    VERSION_BITS | BigInt(JSON_VERSION);

/** A JSON document. */
export class JsonText {
  constructor(readonly text: Uint8Array) {}
}

/** A value of an unsupported type. `name` describes it in error messages, such as "a value". */
export class UnknownType {
  constructor(readonly type: number, readonly name = "a value") {}
}

/** Returns null if the value is malformed, or its text is not valid JSON. */
export function readModule(reader: RdbReader): JsonText | UnknownType | null {
  const { view, at, end } = reader;
  if (at + ID_BYTES > end || view.getUint8(at) !== LENGTH_64_BITS) return null;
  const id = view.getBigUint64(at + 1);
  if (id !== JSON_ID) {
    return new UnknownType(TYPE_MODULE, `a value of the module type ${nameOf(id)}`);
  }
  reader.at = at + ID_BYTES;
  if (reader.length() !== PART_STRING) return null;
  const text = reader.string();
  if (text === null || reader.length() !== PART_END) return null;
  return jsonErrorOffset(text) < 0 ? new JsonText(text) : null;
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

function nameOf(id: bigint): string {
  let name = "";
  for (let letter = NAME_LETTERS - 1; letter >= 0; letter--) {
    name += LETTERS[Number(id >> VERSION_BITS + BigInt(letter * 6) & 63n)];
  }
  return name;
}
