// Hashes and sets that one long command creates, with and without repeated names.
import assert from "node:assert/strict";
import { EnginePath } from "../../support/engine/engine_path.ts";

Deno.test("a long HSET or SADD sizes a new key by its distinct names", () => {
  const path = new EnginePath(), run = (line: string) => path.replies(`${line}\r\n`);
  const bytesOf = (key: string) => Number(run(`MEMORY USAGE ${key}`).slice(1));
  for (const [command, suffix] of [["HSET", " v"], ["SADD", "m"], ["SADD", ""]]) {
    for (const distinct of [100, 512, 700, 3000]) {
      const names = Array.from({ length: 3000 }, (_, i) => `${i % distinct}${suffix}`);
      run("DEL whole grown");
      assert.equal(run(`${command} whole ${names.join(" ")}`), `:${distinct}\r\n`);
      for (const name of names.slice(0, distinct)) run(`${command} grown ${name}`);
      assert.equal(run("OBJECT ENCODING whole"), run("OBJECT ENCODING grown"));
      if (distinct > 512) assert.ok(bytesOf("whole") < bytesOf("grown") * 1.1);
    }
  }
});
