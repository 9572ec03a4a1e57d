// What happens to a key whose value is carried forward in the disk cache's ring.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { advance, Server, test, valueOf } from "./disk_server.ts";

test("carrying keeps TTLs and shared values, and skips changed and corrupt ones", async () => {
  const server = new Server("--disk-cache 8mb"), file = Buffer.from(server.file.bytes.buffer);
  await server.putOnDisk(["a", "changed", "deleted", "corrupt"]);
  server.run("EXPIRE a 1000\r\nCOPY a b\r\n");
  file[file.indexOf(valueOf("corrupt"))] ^= 1;
  server.file.before = (operation) => {
    if (operation === "carry") server.run("SET changed new\r\nDEL deleted\r\n");
  };
  await advance(server, 10);
  assert.deepEqual(await server.ask("MGET", "a", "b", "changed", "deleted", "corrupt"), [
    valueOf("a"),
    valueOf("a"),
    "new",
    null,
    null,
  ]);
  assert.equal(await server.ask("PERSIST", "b"), 1);
  assert.ok(server.store.disk.counter("carriedBytes") < 5 * 8000);
  await server.check(true);
});
