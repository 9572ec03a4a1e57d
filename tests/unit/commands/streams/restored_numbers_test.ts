// RESTORE of streams with extreme numbers: counters saturate, impossible values are rejected, and
// every later command works.
import assert from "node:assert/strict";
import { latin1 } from "../../../../src/bytes/latin1.ts";
import { StreamId } from "../../../../src/bytes/stream_id.ts";
import { RDB_VERSION, withFooter } from "../../../../src/rdb/payload.ts";
import { RestoredStream, writeStream } from "../../../../src/rdb/stream.ts";
import { RdbWriter } from "../../../../src/rdb/writer.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { encodeCommand } from "../../../support/clients/resp_client.ts";

const USUAL = { added: 1, read: 1, deliveries: 1, deliveredAtMs: 1, seenAtMs: 1, copies: 1 };
const NAME = Uint8Array.of(110), ID = new StreamId().setMs(1);
const LATER_COMMANDS = [
  "XADD s * f v",
  "XREADGROUP GROUP n other STREAMS s >",
  "XINFO STREAM s FULL",
  "XINFO GROUPS s",
  "XINFO CONSUMERS s n",
  "XPENDING s n - + 10",
  "XAUTOCLAIM s n other 0 0",
  "XINFO STREAM s FULL",
];

function restore(path: EnginePath, changed: Partial<typeof USUAL>): string {
  const { added, read, deliveries, deliveredAtMs, seenAtMs, copies } = { ...USUAL, ...changed };
  const group = {
    name: NAME,
    lastId: ID,
    entriesRead: read,
    consumers: [{ name: NAME, seenAtMs }],
    pending: [{ id: ID, consumer: 0, deliveries, deliveredAtMs }],
  };
  const entries = [{ id: ID, strings: [NAME, NAME] }], groups = Array(copies).fill(group);
  const writer = new RdbWriter();
  writeStream(writer, new RestoredStream(entries, ID, new StreamId(), added, groups));
  return path.longReplies(
    encodeCommand(["RESTORE", "s", "0", withFooter(writer, RDB_VERSION), "REPLACE"]),
  );
}

function run(path: EnginePath, line: string): string {
  return path.replies(latin1(encodeCommand(line.split(" "))));
}

Deno.test("RESTORE saturates a stream's counters", () => {
  const path = new EnginePath();
  for (const field of ["added", "read", "deliveries"]) {
    for (const value of [2 ** 32, 2 ** 53 - 1, 2 ** 53, 2 ** 63]) {
      assert.equal(restore(path, { [field]: value }), "+OK\r\n");
      for (const line of LATER_COMMANDS) {
        assert.doesNotMatch(run(path, line), /^-/m, `${line} with ${field} = ${value}`);
      }
    }
  }
  restore(path, { deliveries: 2 ** 32 });
  assert.match(run(path, "XPENDING s n - + 1"), /:9223372036854775807\r\n$/);
});

Deno.test("RESTORE rejects a stream with impossible times or duplicate groups", () => {
  const path = new EnginePath();
  for (const ms of [2 ** 53, 2 ** 62, -(2 ** 62)]) {
    assert.match(restore(path, { deliveredAtMs: ms }), /^-ERR Bad data format/);
    assert.match(restore(path, { seenAtMs: ms }), /^-ERR Bad data format/);
  }
  assert.match(restore(path, { copies: 2 }), /^-ERR Bad data format/);
  assert.equal(run(path, "EXISTS s"), ":0\r\n");
});
