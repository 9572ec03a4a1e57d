// suite: long
// Values that have returned to memory, and still have their copy on disk.
import assert from "node:assert/strict";
import { names, Server, test, valueOf } from "./disk_server.ts";

for (const length of [1537, 20_000, 500_000]) {
  test(`a value of ${length} bytes returns to memory and leaves it without a write`, async () => {
    const server = new Server(), { store, file } = server;
    const walBytes = () =>
      [...server.disk.files.values()].reduce((sum, { length }) => sum + length, 0);
    await server.putOnDisk(["a"], length);
    const before = walBytes(), { head } = store.disk;
    await server.promote("a");
    await server.ask("EXPIRE", "a", "1000");
    const { reads } = file;
    assert.deepEqual([await server.countIntact(["a"], length), file.reads], [1, reads]);
    server.snapshot(() => {});
    await server.check(true);
    await server.mover.moveAll();
    assert.deepEqual([store.diskTotals().values, store.disk.head], [1, head]);
    assert.ok(walBytes() - before < 1000);
    assert.equal(await server.countIntact(["a"], length), 1);
  });

  test(`a change to a backed value of ${length} bytes is not undone by its copy`, async () => {
    const server = new Server();
    for (
      const change of [
        "APPEND a x",
        "SETRANGE a 0 x",
        "MULTI,SETBIT a 6 1,EXEC",
        `SET a ${valueOf("x", length)}`,
      ]
    ) {
      await server.putOnDisk(["a"], length);
      await server.promote("a");
      await server.client.pipeline(change.split(",").map((line) => line.split(" ")));
      const changed = await server.ask("GET", "a");
      await server.check(true);
      await server.mover.moveAll();
      assert.ok(changed !== valueOf("a", length) && await server.ask("GET", "a") === changed);
    }
  });

  test(`a backed value of ${length} bytes is logged before its copy is overwritten`, async () => {
    const server = new Server(), { disk } = server.store;
    await server.putOnDisk(["a"], length);
    await server.promote("a");
    disk.raiseTail(disk.head);
    await server.path.engine.disk!.sweep();
    assert.equal(server.store.diskTotals().valueBytes, 0);
    assert.equal(await server.countIntact(["a"], length), 1);
    await server.check(true);
  });
}

test("eviction frees the memory of backed values, and keeps their keys", async () => {
  const server = new Server(), keys = names(50);
  await server.putOnDisk(keys);
  await server.promote(...keys);
  for (let i = 0; i < 400; i++) await server.ask("SET", `new${i}`, valueOf(i, 100_000));
  assert.ok(server.store.diskTotals().values > 40);
  assert.equal(await server.countIntact(keys), 50);
  await server.check(true);
});
