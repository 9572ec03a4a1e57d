// The parts of a multipart body.
import assert from "node:assert/strict";
import { findParts } from "../../../src/proxy/content/form_parts.ts";
import { runNow } from "../../../src/runtime/pacing.ts";

Deno.test("findParts() returns no more parts than it is asked for", () => {
  const text = "--b1\r\n--b2\r\n--b3\r\n--b--";
  const { parts } = runNow(findParts(new TextEncoder().encode(text), "b", 2));
  assert.deepEqual(parts.map(({ start, end }) => text.slice(start, end)), ["1", "2"]);
});
