// The conversion of RedisJSON's CBOR, with the examples of RFC 8949 and with corrupt input.
import assert from "node:assert/strict";
import { cborToJson } from "../../../src/rdb/cbor_json.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

function convert(cbor: Uint8Array, bytesMax = Infinity): string | null {
  const text = cborToJson(cbor, (bytes) => (bytesMax -= bytes) >= 0);
  return text === null ? null : new TextDecoder().decode(text);
}

const EXAMPLES: Readonly<Record<string, string | null>> = {
  "1903e8": "1000",
  "3903e7": "-1000",
  f98000: "-0.0",
  fa47c35000: "100000.0",
  fb7e37e43c8800759c: "1e300",
  "8301820203f5": "[1,[2,3],true]",
  a26161016162a0: '{"a":1,"b":{}}',
  d84842ff01: "[-1,1]",
  d84d42feff: "[-2]",
  d85442003e: "[1.5]",
  da0001000042c03f: "[1.5]",
  d85640: "[]",
  // A byte string, an indefinite length, a number as a name, an odd size, bad UTF-8, trailing data.
  "4100": null,
  "9f01ff": null,
  a10101: null,
  d84d41ff: null,
  "61ff": null,
  "0101": null,
};

Deno.test("cborToJson() converts every kind of item, and rejects what RedisJSON does not write", () => {
  for (const [hex, text] of Object.entries(EXAMPLES)) {
    assert.equal(convert(Uint8Array.fromHex(hex)), text, hex);
  }
  const long = "€".repeat(20_000), encoded = new TextEncoder().encode(long);
  const cbor = Uint8Array.from([0x79, encoded.length >> 8, encoded.length & 255, ...encoded]);
  assert.equal(convert(cbor), `"${long}"`);
  assert.equal(convert(cbor, 50_000), null);
  assert.equal(convert(new Uint8Array(100_000).fill(0x81)), null);
});

Deno.test("cborToJson() returns valid JSON or null for corrupt input", () => {
  const random = randomFrom(SEED), valid = Object.keys(EXAMPLES).filter((hex) => EXAMPLES[hex]);
  for (let run = 0; run < 3000; run++) {
    const cbor = Uint8Array.fromHex(`8c${valid.join("")}`);
    for (let i = random.below(3); i >= 0; i--) cbor[random.below(cbor.length)] = random.below(256);
    JSON.parse(convert(cbor.subarray(0, cbor.length - random.below(2))) ?? "null");
  }
});
