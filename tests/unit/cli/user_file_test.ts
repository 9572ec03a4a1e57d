// The file of users as editors save it.
import assert from "node:assert/strict";
import { readUserFile } from "../../../src/cli/user_file.ts";

Deno.test("readUserFile() refuses names and passwords that nobody could type, and shows neither", async () => {
  const path = await Deno.makeTempFile({ prefix: "mayfly-users-" });
  const read = async (text: string) => {
    await Deno.writeTextFile(path, text);
    return readUserFile(path);
  };
  try {
    const plain = "user app on >pass ~app:*\r\nuser b on nopass ~\u0001*\r\n";
    assert.deepEqual(await read(`\ufeff${plain}`), { ok: plain });
    for (const line of ["user app on >pass\u200b ~*", "user a\u200bpp on >pass ~*"]) {
      const found = await read(`user b on\r${line}\r`);
      assert.ok("error" in found, line);
      assert.match(
        found.error,
        /^cannot read --aclfile ".*": line 2 contains U\+200B, which is invisible/,
      );
      assert.doesNotMatch(found.error, /pass/);
    }
  } finally {
    await Deno.remove(path);
  }
});
