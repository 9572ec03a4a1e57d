// suite: long
// JSON edits log in proportion to the edit, and replay applies each once, from any snapshot.
import assert from "node:assert/strict";
import { FlatBytes, joinBytes } from "../../src/bytes/piecewise_bytes.ts";
import { compactJson } from "../../src/json/compact_json.ts";
import { mergeByEdits, mergePatch } from "../../src/json/json_operations.ts";
import { TextEdits } from "../../src/json/text_edits.ts";
import { WORD_PADDING_BYTES } from "../../src/limits.ts";
import { applyPatch, createPatch } from "../../src/bytes/text_patch.ts";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { SEED } from "../support/seed.ts";
import { randomFrom } from "../support/store/store_access.ts";

const LABEL = `MAYFLY_TEST_SEED=${SEED}`;
const random = randomFrom(SEED);
const EDITS = [
  "JSON.NUMINCRBY k $.n 7",
  "JSON.TOGGLE k $..flag",
  'JSON.STRAPPEND k $.inner.text "x"',
  "JSON.ARRAPPEND k $.inner.items 1",
  "JSON.ARRINSERT k $.inner.items 2 2",
  "JSON.ARRPOP k $.inner.items 2",
  "JSON.SET k $.extra [1]",
  "JSON.DEL k $.extra",
  "JSON.CLEAR k $.extra",
  "JSON.ARRTRIM k $.extra 0 0",
  "JSON.MSET k $.n 1 k $.inner.last 2",
  'JSON.MERGE k $ {"n":10,"inner":{"last":null}}',
  'JSON.MERGE k $.inner {"flag":true,"last":3}',
];

for (const bytes of [10_000, 1_000_000]) {
  Deno.test(`edits of a document of ${bytes} bytes log little, also during snapshots`, () => {
    const server = new ReplayedPath(["--compress-min-bytes", "1024"]);
    const text = "t".repeat(bytes / 2);
    const document = {
      n: 0,
      flag: true,
      inner: { text, flag: false, items: [text, ...Array(99).fill(0)] },
    };
    server.run(command("JSON.SET", "k", "$", JSON.stringify(document)));
    const edit = (line = EDITS[random.below(EDITS.length)]): void => {
      const before = server.writtenBytes;
      assert.doesNotMatch(server.run(command(...line.split(" "))), /^-/, line);
      assert.ok(server.writtenBytes - before < 500, line);
    };
    for (const line of EDITS) edit(line);
    for (let round = 0; round < 10; round++) {
      assert.ok(server.replayed(1) === server.state, LABEL);
      server.compact(edit);
    }
  });
}

Deno.test("mergeByEdits() gives the text of mergePatch()", () => {
  const valueOf = (depth: number): unknown =>
    random.below(4) < depth ? [null, null, 1, "s", [null]][random.below(5)] : Object.fromEntries(
      Array.from(
        { length: random.below(4) },
        () => ["abcd"[random.below(4)], valueOf(depth + 2)],
      ),
    );
  const textOf = () => compactJson(new TextEncoder().encode(JSON.stringify(valueOf(0))));
  for (let i = 0; i < 20_000; i++) {
    const target = textOf();
    const patch = textOf();
    const edits = new TextEdits(target.bytes);
    mergeByEdits(edits, target.root, patch.root);
    assert.equal(
      joinBytes(edits.result()).join(),
      mergePatch(target.root, patch.root).join(),
      LABEL,
    );
  }
});

Deno.test("applyPatch() rejects a corrupt patch or stays within its limit", () => {
  const old = new FlatBytes(Uint8Array.from({ length: 200 }, (_, i) => i));
  const pieces = [old.piece(0, 90), Uint8Array.of(1, 2, 3), old.piece(100, 100)];
  const patch = createPatch(old.bytes, old, pieces);
  assert.deepEqual(applyPatch(patch, old, 300)!.slice(0, -WORD_PADDING_BYTES), joinBytes(pieces));
  for (let i = 0; i < 50_000; i++) {
    const corrupt = patch.slice(0, patch.length - random.below(2) * random.below(patch.length));
    corrupt[random.below(corrupt.length)] = random.below(256);
    assert.ok((applyPatch(corrupt, old, 200)?.length ?? 0) <= 200 + WORD_PADDING_BYTES, LABEL);
  }
});
