// The startup warnings about the disk cache's place and size.
import assert from "node:assert/strict";
import { diskCacheWarnings } from "../../../src/startup/disk_cache_warnings.ts";

const GIB = 2 ** 30;
const GOOD = {
  maxmemoryBytes: 8 * GIB,
  diskCacheValueBytesMin: 1024,
  isPersistent: true,
  capacityBytes: 512 * GIB,
  growthError: null,
  type: 0xef53,
  isReserved: true,
  walSpaceBytes: 100 * GIB,
};

Deno.test("diskCacheWarnings() names each problem, and no other", () => {
  for (
    const [change, expected] of [
      [{}, /^$/],
      [{ type: 0x01021994 }, /tmpfs/],
      [{ type: 0x6969 }, /NFS/],
      [{ type: 0x794c7630, walSpaceBytes: null }, /lost with its container/],
      [{ capacityBytes: GIB }, /smaller than maxmemory/],
      [{ diskCacheValueBytesMin: 200 * GIB }, /takes no value/],
      [{ maxmemoryBytes: GIB }, /values of 128kb or more/],
      [{ walSpaceBytes: GIB }, /for the WAL/],
      [{ isReserved: false }, /for the WAL/],
      [{ growthError: "no space" }, /cannot grow \(no space\)/],
    ] as const
  ) {
    const facts = { ...GOOD, ...change },
      [text = "", ...others] = diskCacheWarnings(facts, facts, facts);
    assert.match(text, expected);
    assert.deepEqual(others, []);
  }
});
