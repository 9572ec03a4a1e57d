// The set of keys that a scan has returned, compared with a Set.
import assert from "node:assert/strict";
import { SeenKeys } from "../../../../src/cli/transfer/seen_keys.ts";

Deno.test("SeenKeys reports each key as new once, however many and however similar they are", () => {
  const seen = new SeenKeys(), encoder = new TextEncoder();
  const add = (key: string) => {
    const bytes = encoder.encode(`<${key}>`);
    return seen.add(bytes, 1, bytes.length - 1);
  };
  const keys = ["", "\0", "\0\0", "a", "\0a", "a\0"];
  for (let i = 0; i < 20_000; i++) keys.push(`user:${i}`, `${i}`);
  for (const key of keys) assert.ok(add(key), JSON.stringify(key));
  for (const key of keys) assert.ok(!add(key), JSON.stringify(key));
  seen.clear();
  assert.ok(add("a"));
});
