// ACL files as text editors save them.
import assert from "node:assert/strict";
import { readUserFile } from "../../../src/startup/user_file.ts";

Deno.test("readUserFile() rejects invisible characters in names and passwords, without printing them", async () => {
  const path = await Deno.makeTempFile({ prefix: "mayfly-users-" });
  const read = async (text: string) => {
    await Deno.writeTextFile(path, text);
    return readUserFile(path, "");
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
