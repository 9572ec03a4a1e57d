// Which advice the kernel gets for huge pages.
import assert from "node:assert/strict";
import { bindLibc, boundLibc, type Libc } from "../../../src/runtime/libc.ts";
import { MemoryAdvice } from "../../../src/runtime/memory_advice.ts";
import { needsLinux } from "../../support/needs.ts";

const MADV_HUGEPAGE = 14, MADV_NOHUGEPAGE = 15;

Deno.test({
  name: "useHugePages() requests huge pages only if the base page size is 4 KiB",
  ...needsLinux("madvise"),
  // The C library stays open.
  sanitizeResources: false,
  fn() {
    assert.equal(bindLibc(), null);
    const advice = [4096, 16_384, 65_536].map((pageBytes) => {
      let given = 0;
      const libc = {
        getpagesize: () => pageBytes,
        madvise: (_bytes: unknown, _length: number, each: number) => given = each,
      };
      new MemoryAdvice(libc as unknown as Libc).useHugePages(new Uint8Array(1 << 20), true);
      return given;
    });
    assert.deepEqual(advice, [MADV_HUGEPAGE, MADV_NOHUGEPAGE, MADV_NOHUGEPAGE]);
  },
});

Deno.test({
  name: "release() frees a range above 4 GiB",
  ...needsLinux("madvise"),
  sanitizeResources: false,
  fn() {
    assert.equal(bindLibc(), null);
    const bytes = new Uint8Array(2 ** 32 + 2 ** 20);
    const offsets = [2 ** 17, 2 ** 30, 2 ** 31, 2 ** 32 + 2 ** 17];
    for (const at of offsets) bytes[at] = 1;
    new MemoryAdvice(boundLibc()!).release(bytes);
    assert.deepEqual(offsets.map((at) => bytes[at]), [0, 0, 0, 0]);
  },
});
