// The edges of access control, as a client sees them: disabled users, and keys near a prefix.
import assert from "node:assert/strict";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { command } from "../../support/engine/replayed_path.ts";

const OK = "+OK\r\n";

function open() {
  const path = new EnginePath(null, ["--maxmemory", "16mb"]);
  return (line: string) => path.lateReplies(command(...line.split(" ")));
}

Deno.test("a disabled or deleted user cannot log in, with or without a password", async () => {
  const ask = open();
  for (const password of ["nopass", ">secret"]) {
    for (const revoke of ["ACL SETUSER app off", "ACL DELUSER app"]) {
      assert.equal(await ask(`ACL SETUSER app reset on ${password}`), OK);
      assert.equal(await ask("AUTH app secret"), OK);
      assert.equal(await ask("AUTH default any"), OK);
      await ask(revoke);
      assert.match(await ask("AUTH app secret"), /^-WRONGPASS/);
      assert.match(await ask("HELLO 2 AUTH app secret"), /^-WRONGPASS/);
      assert.equal(await ask("ACL WHOAMI"), "$7\r\ndefault\r\n");
    }
  }
});

Deno.test("a key is denied if it differs from the user's prefix in any byte, or is shorter", async () => {
  const ask = open(), longest = "tenant:12:";
  for (let length = 1; length <= longest.length; length++) {
    const prefix = longest.slice(0, length);
    assert.equal(await ask(`ACL SETUSER u${length} on nopass +@all ~${prefix}*`), OK);
    assert.equal(await ask(`AUTH u${length} any`), OK);
    for (const key of [prefix, `${prefix}k`]) assert.equal(await ask(`SET ${key} v`), OK);
    for (let at = 0; at < length; at++) {
      const start = prefix.slice(0, at);
      for (const key of [start, `${start}_${prefix.slice(at + 1)}k`]) {
        for (const line of [`GET ${key}`, `SET ${key} v`, `MGET ${prefix} ${key}`]) {
          assert.match(await ask(line), /^-NOPERM/, `${line} under ~${prefix}*`);
        }
      }
    }
  }
});
