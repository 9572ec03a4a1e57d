// Strings of any contents become a file that can be read, and no damaged page becomes a good one.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { runNow, type WaitingWork } from "../../../src/runtime/pacing.ts";
import { fileBytesOf } from "../../../src/table_format/file_format.ts";
import { PageScan, readDescription, readIndex } from "../../../src/table_format/file_reading.ts";
import { parseManifest } from "../../../src/table_format/manifest.ts";
import { StringVersion } from "../../../src/table_format/string_version.ts";
import { manifestKey, pagePrefix, schemaKey } from "../../../src/table_format/table_keys.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { stringsIn } from "../../support/data/rdb_strings.ts";
import fc from "../../support/seeded_fast_check.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

Deno.test("StringVersion makes a readable file of damaged pages", () => {
  using folder = new DataDirectory();
  copyFixture("tables-0.12.0-backup", folder.path);
  const strings = stringsIn(`${folder.path}/dump.rdb`);
  const words = fc.oneof(fc.integer({ min: -2, max: 200 }), fc.integer());
  const edits = fc.array(fc.tuple(fc.nat(), words), { maxLength: 4 });
  const cases = fc.tuple(
    fc.constantFrom("users", "live"),
    edits,
    fc.option(fc.nat(4000), { freq: 2 }),
  );
  const holds = fc.property(cases, ([name, changes, length]) => {
    const [version] = parseManifest(strings.get(manifestKey(name))!, name).versions;
    const prefix = pagePrefix(name, version.id);
    const first = strings.get(`${prefix}0`)!.slice();
    for (const [at, word] of changes) new Int32Array(first.buffer)[at % (first.length / 4)] = word;
    const stringOf = (page: number): Uint8Array =>
      page === 0 ? first.subarray(0, length ?? first.length) : strings.get(prefix + page)!;
    const copied = new StringVersion(version, strings.get(schemaKey(name, version.id))!, stringOf);
    const description = runNow(copied.describe());
    const file = Buffer.concat(
      Array.from(copied.chunksOf(description), ({ bytes }) => bytes.slice()),
    );
    assert.equal(file.length, fileBytesOf(description));
    const source = {
      fileName: name,
      bytes: file.length,
      *read(into: Uint8Array, offset: number): WaitingWork {
        into.set(file.subarray(offset, offset + into.length));
        yield null;
      },
    };
    const footer = runNow(readDescription(source));
    const scan = new PageScan(source, footer, runNow(readIndex(source, footer)));
    for (let page = 0; page < version.pageCount; page++) {
      assert.deepEqual(runNow(scan.next()), copied.pageAt(page));
    }
    assert.equal(copied.damagedCount, copied.pageAt(0) === null ? 1 : 0);
  });
  fc.assert(holds, { numRuns: 300 });
});
