// The format version of segments.
import assert from "node:assert/strict";
import { filesOf } from "../../../src/wal/files/segment.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { FLAGS, RING_BYTES, run } from "./restarts.ts";

const VERSION_AT = 8;

Deno.test("a logged RENAME needs no new segment, because all have version 2", () => {
  const server = new LoggedPath(FLAGS, RING_BYTES);
  const { disk } = server;
  const versions = (): number[] =>
    filesOf(disk.list(), "wal").map((name) => disk.bytesOf(name)[VERSION_AT]);
  run(server, [`SET a ${"$".repeat(80)}`]);
  assert.deepEqual(versions(), [2]);
  run(server, ["RENAME a b"]);
  assert.deepEqual(versions(), [2]);
  server.compact();
  assert.deepEqual(versions(), [2]);
});
