// The form in which spans export a URL.
import assert from "node:assert/strict";
import { redactedUrl } from "../../../src/runtime/span_redaction.ts";

Deno.test("redactedUrl() keeps only the address, names and harmless values", () => {
  const cases = [
    ["h/m@1", "h/m@1"],
    ["user:se@cret@h/a#secret", "h/a"],
    ["h/?alt=sse&key=secret&&%6Bey=secret", "h/?alt=sse&key=REDACTED&&%6Bey=REDACTED"],
    ["h/?alt=sse?key=secret&alt=sse;key=secret", "h/?alt=REDACTED&alt=REDACTED"],
    ["h?secret&c2VjcmV0cw==&alt", "h?REDACTED&REDACTED&alt"],
  ];
  for (const [given, expected] of cases) {
    assert.equal(redactedUrl(`http://${given}`, ["alt"]), `http://${expected}`);
  }
});
