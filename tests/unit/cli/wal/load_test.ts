// Where `mayfly wal load` ends the records of a snapshot, which are loaded in any order.
import assert from "node:assert/strict";
import { DirectoryDisk } from "../../../../src/wal/disk/disk.ts";
import { PUT } from "../../../../src/wal/effect_kinds.ts";
import { scanFile } from "../../../../src/wal/files/file_scan.ts";
import { filesOf } from "../../../../src/wal/files/segment.ts";
import { KIND_AT } from "../../../../src/wal/record.ts";
import { runHere } from "../../../support/servers/tool_run.ts";

const FIELDS = [{ name: "absent", value: "" }, { name: "present", value: "v".repeat(10_000) }];
const FOLLOWERS = [
  { effect: "removeFields", fields: ["absent"] },
  { effect: "deadlines", expiresAtMs: 2 ** 42, softEndsAtMs: 0, ageEndsAtMs: 2 ** 42 },
];

for (const follower of FOLLOWERS) {
  Deno.test(`wal load keeps a put in one record with its ${follower.effect}`, async () => {
    const folder = await Deno.makeTempDir();
    const lines = Array.from({ length: 100 }, (_, n) => {
      const key = { sequence: 0, database: 0, key: `${n}` };
      const put = { ...key, effect: "put", expiresAtMs: 0, type: "hash", fields: FIELDS };
      return `${JSON.stringify(put)}\n${JSON.stringify({ ...key, ...follower })}\n`;
    });
    await Deno.writeTextFile(`${folder}/dump`, lines.join(""));
    assert.equal((await runHere("wal", "load", `${folder}/dump`, `${folder}/data`)).error, "");
    const disk = new DirectoryDisk(`${folder}/data`);
    const file = disk.openToRead(filesOf(disk.list(), "snapshot")[0]);
    const firstKinds: number[] = [];
    scanFile(file, (bytes, start) => void firstKinds.push(bytes[start + KIND_AT]));
    file.close();
    await Deno.remove(folder, { recursive: true });
    assert.deepEqual(firstKinds, [PUT, PUT, PUT, PUT]);
  });
}
