// Module values in payloads: JSON documents are read and written as RedisJSON does, and other types
// are reported by name.
import assert from "node:assert/strict";
import { JsonText, UnknownType } from "../../../src/rdb/module.ts";
import { jsonPayload, readPayload, withFooter, WRONG_FORMAT } from "../../../src/rdb/payload.ts";
import { RdbWriter } from "../../../src/rdb/writer.ts";

const UNPACKED_BYTES_MAX = 100_000;
/** The module type ID: six bits per letter of the name, and ten bits for version 3. */
const REJSON = [0x81, 0x45, 0xe2, 0x52, 0x38, 0xdf, 0x91, 0x2c, 0x03];
const bytes = (text: string) => [...new TextEncoder().encode(text)];

function payload(body: readonly number[]): Uint8Array {
  const writer = new RdbWriter();
  for (const byte of body) writer.byte(byte);
  return withFooter(writer, 10).slice();
}

const read = (body: readonly number[]) => readPayload(payload(body), UNPACKED_BYTES_MAX);

Deno.test("jsonPayload() matches RedisJSON, and readPayload() returns the text", () => {
  for (const text of ['{"a":[1,2.5,"é"]}', "12", `"${"x".repeat(30_000)}"`]) {
    const value = readPayload(jsonPayload(new TextEncoder().encode(text)), UNPACKED_BYTES_MAX);
    assert.ok(value instanceof JsonText);
    assert.equal(new TextDecoder().decode(value.text), text);
  }
  assert.deepEqual(
    jsonPayload(Uint8Array.from(bytes('{"a":1}'))),
    payload([7, ...REJSON, 5, 7, ...bytes('{"a":1}'), 0]),
  );
});

Deno.test("readPayload() names the module of other values, and rejects malformed JSON", () => {
  // From Redis 8.6, shortened, because nothing after the type's name is read.
  const vectors = read([7, 0x81, 0xbd, 0xe7, 0x2d, 0xa2, 0xbb, 0x1e, 0xb4, 0x00, 2, 3, 0]);
  assert.ok(vectors instanceof UnknownType);
  assert.equal(vectors.name, "a value of the module type vectorset");
  const whole = [7, ...REJSON, 5, 3, ...bytes("[1]"), 0];
  assert.ok(read(whole) instanceof JsonText);
  for (let length = 1; length < whole.length; length++) {
    assert.equal(read(whole.slice(0, length)), WRONG_FORMAT, `${length} bytes`);
  }
  assert.equal(read([7, ...REJSON, 5, 3, ...bytes("[1}"), 0]), WRONG_FORMAT);
});
