// suite: long
// RESTORE of hashes: bulk loading of many fields into their final form, and duplicate names.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { RdbWriter } from "../../../../src/rdb/writer.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";
import { crc64 } from "../../../support/data/checksum.ts";

const TYPE_HASH = 4, RDB_VERSION = 10, FOOTER_BYTES = 10;

/** Returns a payload with these fields, in Redis's format for large hashes. */
function payloadOf(fields: readonly (readonly [name: string, value: string])[]): Uint8Array {
  const writer = new RdbWriter();
  writer.byte(TYPE_HASH);
  writer.length(fields.length);
  for (const text of fields.flat()) writer.string(Buffer.from(text), 0, text.length);
  const payload = writer.finish(FOOTER_BYTES), end = payload.length - FOOTER_BYTES;
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
  view.setUint16(end, RDB_VERSION, true);
  view.setBigUint64(end + 2, crc64(payload, 0, end + 2), true);
  return payload;
}

function run(path: EnginePath, ...words: readonly (string | Uint8Array)[]): string {
  const parts = words.flatMap((word) => {
    const bytes = Buffer.from(word);
    return [Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from("\r\n")];
  });
  return path.longReplies(Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...parts]));
}

Deno.test("RESTORE of many fields uses no more memory than adding them singly, and loses none", () => {
  const path = new EnginePath(null, ["--maxmemory", "64mb"]);
  for (const count of [2, 200, 512, 513, 20_000]) {
    // Numbers are packed, and some values are stored outside the segments.
    const fields = Array.from({ length: count }, (_, i): [string, string] => {
      const value = i % 5 === 0 ? String(i) : i % 97 === 1 ? "long ".repeat(300) : `value ${i}`;
      return [`field:${i}`, value];
    });
    for (const [name, value] of fields) run(path, "HSET", "one by one", name, value);
    assert.equal(run(path, "RESTORE", "at once", "0", payloadOf(fields), "REPLACE"), "+OK\r\n");
    const names = fields.map(([name]) => name);
    const told = fields.map(([, value]) => `$${value.length}\r\n${value}\r\n`).join("");
    assert.equal(run(path, "HMGET", "at once", ...names), `*${count}\r\n${told}`);
    const [atOnce, oneByOne] = ["at once", "one by one"].map((key) =>
      Number(run(path, "MEMORY", "USAGE", key).slice(1))
    );
    assert.ok(atOnce < oneByOne * 1.15, `${count} fields: ${atOnce} and ${oneByOne} bytes`);
    checkInvariants(path.engine.store);
    run(path, "DEL", "at once", "one by one");
  }
  assert.equal(checkInvariants(path.engine.store).fields, 0);
});

Deno.test("RESTORE rejects a hash with a duplicate field, however far apart, and keeps the old value", () => {
  const path = new EnginePath(null, ["--maxmemory", "64mb"]);
  run(path, "HSET", "h", "old", "1");
  for (const count of [2, 100, 3000]) {
    const fields = Array.from({ length: count }, (_, i): [string, string] => [`field:${i}`, "1"]);
    fields[count - 1] = ["field:0", "2"];
    const reply = run(path, "RESTORE", "h", "0", payloadOf(fields), "REPLACE");
    assert.equal(reply, "-ERR Bad data format\r\n");
    assert.equal(run(path, "HGETALL", "h"), "*2\r\n$3\r\nold\r\n$1\r\n1\r\n");
  }
  assert.equal(checkInvariants(path.engine.store).fields, 1);
});
