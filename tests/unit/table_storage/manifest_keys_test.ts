// Monitoring finds the tables' manifests, and scans only the shards that have gained one.
import assert from "node:assert/strict";
import { runNow } from "../../../src/runtime/pacing.ts";
import { ManifestKeys } from "../../../src/table_storage/manifest_keys.ts";
import { manifestsAdded } from "../../../src/store/store.ts";
import { manifestKey, pagePrefix, schemaKey } from "../../../src/table_format/table_keys.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

const ID = "0123456789abcdef";

function setAll(path: EnginePath, keys: readonly string[]): void {
  path.replies(keys.map((key) => `SET ${key} v\r\n`).join(""));
}

Deno.test("other keys, schemas and pages do not count as manifests", () => {
  const path = new EnginePath();
  const names = ["a", "users", "n".repeat(18), "n".repeat(128)];
  setAll(path, ["user:{user}", "mayfly-table:", "mayfly-table:}", "mayfly-tables:a:{a}"]);
  setAll(path, names.flatMap((name) => [schemaKey(name, ID), `${pagePrefix(name, ID)}7`]));
  assert.ok(!path.engine.store.shards.some(manifestsAdded));
});

Deno.test("ManifestKeys.find() scans again only after a manifest was added", () => {
  const path = new EnginePath();
  const keys = new ManifestKeys(path.engine.store);
  let stepCount = 0;
  const find = (): string[] => {
    stepCount = 0;
    const found = runNow(keys.find(), () => stepCount++);
    return found.map(({ name, key }) => `${key.database} ${name}`).sort();
  };
  setAll(path, Array.from({ length: 100 }, (_, i) => `key:${i}`));
  assert.deepEqual([find(), stepCount], [[], 0]);
  setAll(path, [manifestKey("users"), "mayfly-table:a:{b}", "mayfly-table:?:{?}"]);
  assert.deepEqual(find(), ["0 users"]);
  setAll(path, [manifestKey("users"), "other"]);
  assert.deepEqual([find(), stepCount], [["0 users"], 0]);
  path.replies(`RENAME other ${manifestKey("a")}\r\nCOPY key:1 ${manifestKey("b")} DB 2\r\n`);
  assert.deepEqual(find(), ["0 a", "0 users", "2 b"]);
});
