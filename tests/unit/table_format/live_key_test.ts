// The key of a row's hash, and whether another ID could have it too.
import assert from "node:assert/strict";
import { AMBIGUOUS, LiveKey } from "../../../src/table_format/live_key.ts";
import type { KeyKind } from "../../../src/table_format/row_layout.ts";
import type { ValueType } from "../../../src/table_format/value_type.ts";
import { WordBuffer } from "../../../src/table_format/word_buffer.ts";
import fc from "../../support/seeded_fast_check.ts";

type Value = string | bigint;

const PATTERNS: Readonly<Record<KeyKind, RegExp>> = {
  string: /^.*$/,
  int64: /^(?:0|-?[1-9]\d*)$/,
  uint64: /^(?:0|[1-9]\d*)$/,
};

/** Returns null for an ambiguous ID. */
function keyOf(
  literals: string[],
  kinds: (KeyKind | ValueType)[],
  id: Value[],
  parts = [...kinds.keys()],
) {
  const types = kinds.map((kind) => typeof kind === "string" ? { name: kind } : kind);
  const bytes = id.flatMap((value) =>
    typeof value === "string"
      ? [...new TextEncoder().encode(value), 0]
      : [...new Uint8Array(BigUint64Array.of(value).buffer)]
  );
  const key = new LiveKey({ literals, parts, columns: [] }, types);
  const text = new Uint8Array(key.bytesMax(1, Math.ceil(bytes.length / 4)));
  const end = key.write(WordBuffer.copyOf(Uint8Array.from(bytes)), 0, text, 0);
  return end === AMBIGUOUS ? null : new TextDecoder().decode(text.subarray(0, end));
}

/** Tries every way to cut the text. */
function readingsOf(text: string, [literal, ...literals]: string[], kinds: KeyKind[]): number {
  if (!text.startsWith(literal)) return 0;
  const rest = text.slice(literal.length);
  if (kinds.length === 0) return Number(rest === "");
  let count = 0;
  for (let end = 0; end <= rest.length; end++) {
    if (!PATTERNS[kinds[0]].test(rest.slice(0, end))) continue;
    count += readingsOf(rest.slice(end), literals, kinds.slice(1));
  }
  return count;
}

Deno.test("LiveKey writes integers of any size, and columns in the template's order", () => {
  const id = [-(2n ** 63n), 2n ** 64n - 1n, "Łódź"];
  assert.equal(
    keyOf(["{", "}:", ":", ""], ["int64", "uint64", "string"], id, [2, 0, 1]),
    "{Łódź}:-9223372036854775808:18446744073709551615",
  );
  assert.equal(keyOf(["u:", ""], ["string"], ["x".repeat(32_766)])!.length, 32_768);
  assert.equal(keyOf(["u:", ""], ["string"], ["x".repeat(32_767)]), null);
});

Deno.test("LiveKey refuses exactly the IDs whose key has another reading", () => {
  const text = fc.string({ unit: fc.constantFrom(":", "-", "0", "1", "a"), maxLength: 3 });
  const part = fc.oneof(
    fc.tuple(fc.constant<KeyKind>("string"), text, text),
    fc.tuple(fc.constant<KeyKind>("int64"), fc.bigInt(-120n, 120n), text),
    fc.tuple(fc.constant<KeyKind>("uint64"), fc.bigInt(0n, 120n), text),
  );
  const holds = fc.property(
    text,
    fc.array(part, { minLength: 1, maxLength: 3 }),
    (first, parts) => {
      const literals = [first, ...parts.map((it) => it[2])];
      const kinds = parts.map((it) => it[0]);
      const expected = first + parts.map(([, value, literal]) => value + literal).join("");
      assert.equal(
        keyOf(literals, kinds, parts.map((it) => it[1])),
        readingsOf(expected, literals, kinds) === 1 ? expected : null,
      );
    },
  );
  fc.assert(holds, { numRuns: 5000 });
});

Deno.test("LiveKey writes times in ISO 8601, whose colons make no key ambiguous", () => {
  const time: ValueType = { name: "timestamp", digits: 3 };
  const colons = ["", ":", ""];
  assert.equal(keyOf(colons, ["string", { name: "date32" }], ["a:b", -1n]), "a:b:1969-12-31");
  assert.equal(keyOf(colons, ["string", time], ["a", 1500n]), "a:1970-01-01T00:00:01.500");
  assert.equal(
    keyOf(colons, [{ ...time, zone: "UTC" }, "string"], [0n, "1"]),
    "1970-01-01T00:00:00Z:1",
  );
  // The time 0 with the string "500.x" would give the same key.
  assert.equal(keyOf(["", ".", ""], [time, "string"], [500n, "x"]), null);
});
