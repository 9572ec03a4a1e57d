// suite: test, alone
// Reserved memory is not resident until it is used, even if the process has freed memory before.
import assert from "node:assert/strict";

const STORES = 12, MIB_MAX = 500;
const PROGRAM = `
  import { createStoreMemory } from "${import.meta.resolve("../../../src/store/store.ts")}";
  const options = { maxmemoryBytes: 2 ** 29, maxValueBytes: 2 ** 26 }, kept = [];
  const before = Deno.memoryUsage().rss;
  // Once memory of some MiB was freed, the C library takes the next from its heap.
  for (let i = 0; i < ${STORES}; i++) createStoreMemory(options);
  for (let i = 0; i < ${STORES}; i++) kept.push(createStoreMemory(options));
  console.log((Deno.memoryUsage().rss - before) / 2 ** 20, kept.length);
`;

Deno.test("empty stores take hardly any memory, whatever maxmemory is", async () => {
  const path = await Deno.makeTempFile({ suffix: ".ts" });
  try {
    await Deno.writeTextFile(path, PROGRAM);
    const { stdout, stderr, success } = await new Deno.Command(Deno.execPath(), {
      args: ["run", "--allow-all", "--no-check", path],
    }).output();
    assert.ok(success, new TextDecoder().decode(stderr));
    const [mib, count] = new TextDecoder().decode(stdout).split(" ").map(Number);
    assert.equal(count, STORES);
    assert.ok(mib < MIB_MAX, `${mib} MiB for ${STORES} stores`);
  } finally {
    await Deno.remove(path);
  }
});
