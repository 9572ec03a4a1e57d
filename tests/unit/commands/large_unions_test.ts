// suite: long
// SUNIONSTORE with a large set, to which the others are added.
import assert from "node:assert/strict";
import { Store } from "../../../src/store/store.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const PER_COMMAND = 500;

function add(path: EnginePath, key: string, members: readonly string[]): void {
  for (let i = 0; i < members.length; i += PER_COMMAND) {
    path.replies(`SADD ${key} ${members.slice(i, i + PER_COMMAND).join(" ")}\r\n`);
  }
}

const range = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, i) => `member:${from + i}`);

Deno.test("SUNIONSTORE with a large set stores all members, even if the destination is a source", () => {
  const path = new EnginePath(), store = new Store(path.memory);
  add(path, "large", range(0, 5_000));
  add(path, "other", range(4_000, 7_000));
  add(path, "numbers", ["1", "2", "3"]);
  const union = [...range(0, 7_000), "1", "2", "3"];
  const stored = (target: string) => {
    const line = `SUNIONSTORE ${target} numbers large none other large\r\n`;
    assert.equal(path.replies(line), `:${union.length}\r\n`);
    for (let i = 0; i < union.length; i += PER_COMMAND) {
      const part = union.slice(i, i + PER_COMMAND), ones = `:1\r\n`.repeat(part.length);
      const reply = path.replies(`SMISMEMBER ${target} ${part.join(" ")}\r\n`);
      assert.equal(reply, `*${part.length}\r\n${ones}`);
    }
  };
  stored("new");
  path.replies("SET string x\r\n");
  stored("string");
  stored("numbers");
  assert.equal(path.replies("SCARD large\r\nSCARD other\r\n"), ":5000\r\n:3000\r\n");
  stored("large");
  // What was stored changes as any set.
  assert.equal(path.replies("SREM large member:1 member:6999\r\n"), ":2\r\n");
  assert.equal(path.replies("SADD large member:1 again\r\nSCARD new\r\n"), ":2\r\n:7003\r\n");
  checkInvariants(store);
});
