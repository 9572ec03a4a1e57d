// The JSON form of stream entries: `{"name":"1-1","fields":["field","value"]}`.
import { EffectWriter } from "../encoding/effect_writer.ts";
import { bytesOf, writeBytes } from "./line_values.ts";
import { MessageCursor } from "../encoding/message_cursor.ts";
import { ARRAY_16, ARRAY_32, FIELD_OVERHEAD_BYTES } from "../record.ts";

export const NO_ENTRY =
  'the "fields" of an entry are not a list of fields and values, each text or {"base64":"..."}';

/** Whether a row's name is an entry ID. All other names begin with a letter. */
export function isEntry(name: Uint8Array): boolean {
  return name[0] >= 48 && name[0] <= 57;
}

class StringCursor extends MessageCursor {
  /** The number of strings in the array. */
  readonly count: number;

  constructor(bytes: Uint8Array) {
    super(bytes);
    this.end = bytes.length;
    const typeByte = this.byte(), size = typeByte === ARRAY_16 ? 2 : typeByte === ARRAY_32 ? 4 : 0;
    this.count = size === 0
      ? typeByte & 15
      : size === 2
      ? this.view.getUint16(1)
      : this.view.getUint32(1);
    this.at = 1 + size;
  }

  next(): Uint8Array {
    const length = Math.max(0, this.bin());
    return this.bytes.subarray(this.at - length, this.at);
  }
}

export function writeEntry(value: Uint8Array, write: (text: string) => void): void {
  const strings = new StringCursor(value);
  write(`,"fields":[`);
  for (let i = 0; i < strings.count; i++) {
    if (i > 0) write(",");
    writeBytes(strings.next(), write);
  }
  write("]");
}

/** Encodes the value of an entry. Returns null unless the input is a list of field-value pairs. */
export function entryOf(json: unknown): Uint8Array | null {
  if (!Array.isArray(json) || json.length === 0 || json.length % 2 === 1) return null;
  const writer = new EffectWriter(64);
  writer.arrayHeader(json.length);
  for (const each of json) {
    const bytes = bytesOf(each);
    if (bytes === null) return null;
    writer.reserve(FIELD_OVERHEAD_BYTES + bytes.length);
    writer.binHeader(bytes.length);
    writer.raw(bytes);
  }
  return writer.bytes.subarray(0, writer.length);
}
