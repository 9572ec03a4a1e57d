// Corrupt RDB files without a checksum: the reader returns keys or a clear error. MAYFLY_TEST_SEED
// replays a run.
import assert from "node:assert/strict";
import { RdbFileReader } from "../../../src/rdb/file_reader.ts";
import { stringPayload } from "../../../src/rdb/payload.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { SEED } from "../../support/seed.ts";

const RUNS = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 1_500);
const FOOTER_BYTES = 10;
const encoder = new TextEncoder();

/** Returns encoded values: strings of various lengths, a list, a hash and a sorted set. */
function values(): Uint8Array[] {
  const texts = ["", "7", "text", "ab".repeat(300), "x".repeat(20_000)].map((text) =>
    encoder.encode(text)
  );
  const list = Uint8Array.of(18, 1, 1, 4, 97, 98, 99, 100),
    pairs = Uint8Array.of(4, 1, 1, 97, 1, 98);
  const scores = Uint8Array.of(5, 1, 1, 97, 0, 0, 0, 0, 0, 0, 240, 63);
  return [...texts.map((text) => stringPayload(text).slice(0, -FOOTER_BYTES)), list, pairs, scores];
}

/** Returns a file with all the values, and metadata between them. */
function wholeFile(): Uint8Array {
  const parts: Uint8Array[] = [
    encoder.encode("REDIS0011"),
    Uint8Array.of(250, 1, 97, 1, 98, 254, 0, 251, 9, 0),
  ];
  values().forEach((value, i) => {
    if (i % 2 === 0) parts.push(Uint8Array.of(252, 1, 2, 3, 4, 5, 6, 0, 0));
    parts.push(value.subarray(0, 1), Uint8Array.of(2, 107, 48 + i), value.subarray(1));
  });
  parts.push(Uint8Array.of(255, 0, 0, 0, 0, 0, 0, 0, 0));
  return new Uint8Array(parts.flatMap((part) => [...part]));
}

/** Reads the file in pieces of `pieceBytes`, and returns the number of keys. */
function entriesOf(file: Uint8Array, pieceBytes: number): number {
  let at = 0, count = 0;
  const reader = new RdbFileReader((into) => {
    const piece = file.subarray(at, at + Math.min(pieceBytes, into.length));
    into.set(piece);
    at += piece.length;
    return piece.length === 0 ? null : piece.length;
  });
  for (; reader.next(); count++) {
    if (reader.type === 0) reader.openText();
    assert.ok(reader.value.length > 0 && reader.key.length >= 0);
  }
  return count;
}

Deno.test("RdbFileReader returns keys or an error for files that are corrupt anywhere", () => {
  const seed = SEED;
  console.log(`MAYFLY_TEST_SEED=${seed}`);
  const random = randomFrom(seed), whole = wholeFile(), count = values().length;
  assert.equal(entriesOf(whole, 1000), count);
  let refused = 0;
  for (let run = 0; run < RUNS; run++) {
    const file = whole.slice(0, random.below(4) === 0 ? random.below(whole.length) : undefined);
    for (let hurts = random.below(4); hurts > 0; hurts--) {
      file[random.below(Math.min(file.length, 700))] = random.below(256);
    }
    try {
      entriesOf(file, 1 + random.below(5000));
    } catch (error) {
      refused++;
      assert.equal(
        (error as Error).constructor,
        Error,
        `MAYFLY_TEST_SEED=${seed}, ${run}: ${error}`,
      );
    }
  }
  assert.ok(refused > 0 && refused < RUNS);
});
