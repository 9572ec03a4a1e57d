// The layout and the header of a disk cache's file that grows.
import assert from "node:assert/strict";
import {
  fileHeader,
  locate,
  parseFileHeader,
  type RingLayout,
  SECTOR_BYTES,
} from "../../../src/disk_cache/ring_file.ts";
import fc from "../../support/seeded_fast_check.ts";

/** Returns the offsets of the sectors in `bytes` from `position`. */
function offsetsOf(position: number, bytes: number, layout: RingLayout): number[] {
  if (bytes === 0) return [];
  const { offset, count } = locate(position, bytes, layout);
  return [
    ...Array.from({ length: count / SECTOR_BYTES }, (_, i) => offset + i * SECTOR_BYTES),
    ...offsetsOf(position + count, bytes - count, layout),
  ];
}

Deno.test("locate() keeps stored values in place when the file grows, and uses each sector once", () => {
  const size = fc.integer({ min: 1, max: 40 }).map((sectors) => sectors * SECTOR_BYTES);
  fc.assert(fc.property(size, fc.array(fc.tuple(size, size)), (first, steps) => {
    let layout: RingLayout = { capacityBytes: first, growth: [] }, head = 0;
    for (const [written, added] of steps) {
      head += 3 * written;
      const old = layout,
        capacityBytes = old.capacityBytes + added,
        used = Math.min(head, old.capacityBytes);
      for (const recorded of [-1, head]) {
        layout = { capacityBytes, growth: [old.capacityBytes, recorded, ...old.growth] };
        assert.deepEqual(offsetsOf(head - used, used, layout), offsetsOf(head - used, used, old));
      }
      assert.deepEqual(
        offsetsOf(head, capacityBytes, layout).sort((a, b) => a - b),
        offsetsOf(0, capacityBytes, { capacityBytes, growth: [] }),
      );
      assert.deepEqual(parseFileHeader(fileHeader(layout)), layout);
    }
  }));
});

Deno.test("parseFileHeader() accepts only layouts that stay within the file", () => {
  const word = fc.oneof(
    fc.nat(9).map((sectors) => `${sectors * SECTOR_BYTES}`),
    fc.constantFrom("1", "-1", "", "9".repeat(400), "8192"),
  );
  fc.assert(
    fc.property(fc.array(word, { maxLength: 5 }), (words) => {
      const layout = parseFileHeader(
        new TextEncoder().encode(`mayfly disk cache 2 ${words.join(" ")}\n`),
      );
      return layout === null ||
        offsetsOf(0, 20 * SECTOR_BYTES, layout).every((offset) =>
          offset >= SECTOR_BYTES && offset <= layout.capacityBytes
        );
    }),
    { numRuns: 2000 },
  );
});
