// The types in Arrow's schema, and what they make of Parquet's plain integers and bytes.
import assert from "node:assert/strict";
import { arrowTypes } from "../../../../src/cli/parquet/format/arrow_schema.ts";
import { nameOf } from "../../../../src/cli/parquet/column.ts";
import { leafTypeOf } from "../../../../src/cli/parquet/format/value_types.ts";
import fc from "../../../support/seeded_fast_check.ts";

/** From pyarrow: duration[ms], timestamp[s, UTC], date64, time32, UUID, a list and a category. */
const SCHEMA =
  "/////4ACAAAQAAAAAAAKAAwABgAFAAgACgAAAAABBAAEAAAA8P3//wQAAAAHAAAALAIAAOABAAC4AQAAiAEAANQAAABc" +
  "AAAAFAAAABAAGAAIAAYABwAMABAAFAAQAAAAAAABBRQAAAA0AAAAFAAAAAQAAAAAAAAAAQAAAGcAAABM/v//DAAAAAgA" +
  "DAAIAAcACAAAAAAAAAEIAAAAIP7//1T+//8AAAEMFAAAABgAAAAEAAAAAQAAABAAAAABAAAAZgAAAEj+//98/v//AAAB" +
  "AhAAAAAgAAAABAAAAAAAAAAEAAAAaXRlbQAAAAAIAA4ACAAHAAgAAAAAAAABCAAAAAAAEgAYAAgABgAHAAwAAAAQABQA" +
  "EgAAAAAAAQ8UAAAAnAAAAAgAAAAQAAAAAAAAAAEAAABlAAAAAgAAAEgAAAAEAAAAyP///xgAAAAEAAAACgAAAGFycm93" +
  "LnV1aWQAABQAAABBUlJPVzpleHRlbnNpb246bmFtZQAAAAAIAAwABAAIAAgAAAAQAAAABAAAAAAAAAAAAAAAGAAAAEFS" +
  "Uk9XOmV4dGVuc2lvbjptZXRhZGF0YQAABgAIAAQABgAAABAAAAB4////AAABCRAAAAAYAAAABAAAAAAAAAABAAAAZAAG" +
  "AAgABgAGAAAAAAAAAKT///8AAAEIEAAAABQAAAAEAAAAAAAAAAEAAABjAAAAlP///8j///8AAAEKEAAAABwAAAAEAAAA" +
  "AAAAAAEAAABiAAAACAAIAAAABAAIAAAABAAAAAMAAABVVEMAEAAUAAgABgAHAAwAAAAQABAAAAAAAAESEAAAABgAAAAE" +
  "AAAAAAAAAAEAAABhAAAABAAEAAQAAAAAAAAA";

Deno.test("arrowTypes() gives the unit to the times that arrow-rs stores as plain integers", () => {
  const types = arrowTypes(SCHEMA);
  assert.deepEqual(
    Array.from(types.values(), nameOf),
    ["duration[ms]", "timestamp[s, UTC]", "date64", "time32[s]", "string", "int8[]", "string"],
  );
  const names = ["a", "b", "c"].map((name) =>
    nameOf(leafTypeOf({ name, type: "INT64" }, types.get(name)).type)
  );
  assert.deepEqual(names, ["duration[ms]", "timestamp[s, UTC]", "date64"]);
  const fixed = { name: "e", type: "FIXED_LEN_BYTE_ARRAY", type_length: 16 } as const;
  assert.equal(leafTypeOf(fixed, types.get("e")).type.form, "uuid");
});

Deno.test("arrowTypes() returns types or names the fault if its message is damaged", () => {
  const whole = Uint8Array.fromBase64(SCHEMA);
  const changes = fc.array(fc.tuple(fc.nat(whole.length - 1), fc.nat(255)), { maxLength: 4 });
  fc.assert(
    fc.property(changes, (list) => {
      const bytes = whole.slice();
      for (const [at, byte] of list) bytes[at] = byte;
      try {
        arrowTypes(bytes.toBase64());
      } catch (error) {
        if (!(error instanceof RangeError)) assert.match(`${error}`, /no schema|unknown unit/);
      }
    }),
    { numRuns: 2000 },
  );
});
