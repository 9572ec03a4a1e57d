// Damage to the files of a log server, for `deno task cluster:chaos`.
import assert from "node:assert/strict";
import { damageBlocks } from "../../chaos/damaged_files.ts";

Deno.test("damageBlocks() changes some bytes of one block in three, and nothing else", () => {
  const directory = Deno.makeTempDirSync({ prefix: "mayfly-damage-" });
  try {
    Deno.mkdirSync(`${directory}/a/msgs`, { recursive: true });
    const names = ["a/msgs/1.blk", "a/msgs/2.blk", "a/msgs/3.blk", "a/4.blk", "a/index.db"];
    const whole = new Uint8Array(1000).fill(7);
    for (const name of names) Deno.writeFileSync(`${directory}/${name}`, whole);
    Deno.writeFileSync(`${directory}/empty.blk`, new Uint8Array(0));
    const damaged = damageBlocks(directory);
    assert.equal(damaged.length, 2);
    for (const name of names) {
      const path = `${directory}/${name}`, bytes = Deno.readFileSync(path);
      const changed = bytes.filter((byte) => byte !== 7).length;
      assert.equal(bytes.length, whole.length);
      assert.equal(changed, damaged.includes(path) ? 64 : 0, name);
    }
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});
