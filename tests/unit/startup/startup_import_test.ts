// Which WAL segments count as data that an import must not replace.
import assert from "node:assert/strict";
import { hasOwnData } from "../../../src/startup/startup_import.ts";
import { FRAME_HEADER_BYTES } from "../../../src/wal/files/frame.ts";
import { FILE_HEADER_BYTES, segmentName } from "../../../src/wal/files/segment.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

Deno.test("hasOwnData() is true for a segment with records, or one that cannot be read", () => {
  using directory = new DataDirectory();
  const hasDataWith = (magic: string, payloadBytes: number): boolean => {
    const bytes = new Uint8Array(FILE_HEADER_BYTES + FRAME_HEADER_BYTES + payloadBytes);
    bytes.set(new TextEncoder().encode(magic), FILE_HEADER_BYTES);
    new DataView(bytes.buffer).setUint32(FILE_HEADER_BYTES + 4, payloadBytes, true);
    Deno.writeFileSync(`${directory.path}/${segmentName(1)}`, bytes);
    return hasOwnData(directory.path);
  };
  assert.equal(hasDataWith("MFFR", 0), false);
  assert.equal(hasDataWith("junk", 0), true);
  for (const bytes of [8, FRAME_HEADER_BYTES, 2 ** 20]) {
    assert.equal(hasDataWith("MFFR", bytes), true);
  }
});
