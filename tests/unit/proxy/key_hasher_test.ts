// The hash of the proxy's keys, against the runtime's SHA-256.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  addAsciiToHash,
  addToHash,
  beginHash,
  endHash,
} from "../../../src/proxy/keys/key_hasher.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

Deno.test("endHash() returns SHA-256 for every length and any division into parts", () => {
  const random = randomFrom(SEED);
  for (const length of [...Array(400).keys(), 16_383, 16_384, 16_385, 50_000]) {
    for (const text of ["", "12"]) {
      const bytes = random.bytes(length), cut = random.below(length + 1);
      beginHash(bytes.subarray(0, cut));
      addToHash(bytes, cut);
      addAsciiToHash(text);
      const expected = createHash("sha256").update(bytes).update(text).digest("hex");
      assert.equal(endHash("proxy:m:"), `proxy:m:${expected}`);
    }
  }
});

Deno.test("hashes that share a head equal SHA-256", () => {
  for (const headBytes of [0, 63, 64, 65, 128, 200]) {
    const head = new Uint8Array(headBytes).fill(headBytes);
    for (const restBytes of [1, 40, 300, 2]) {
      const rest = new Uint8Array(restBytes).fill(restBytes);
      beginHash(head);
      addToHash(rest);
      assert.equal(endHash(""), createHash("sha256").update(head).update(rest).digest("hex"));
    }
  }
});
