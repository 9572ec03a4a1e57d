// suite: long
// JSON edits log in proportion to the edit, and replay applies each once, from any snapshot.
import assert from "node:assert/strict";
import { FlatBytes, joinBytes } from "../../src/bytes/piecewise_bytes.ts";
import { compactJson } from "../../src/json/compact_json.ts";
import { mergeByEdits, mergePatch } from "../../src/json/json_operations.ts";
import { TextEdits } from "../../src/json/text_edits.ts";
import { WORD_PADDING_BYTES } from "../../src/limits.ts";
import { applyPatch, createPatch, viewPatched } from "../../src/bytes/text_patch.ts";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { SEED } from "../support/seed.ts";
import { EntryLoader } from "../../src/persistence/entry_loader.ts";
import { ReplicaLoader } from "../../src/persistence/replica_loader.ts";
import type { RecordTarget } from "../../src/wal/files/frame_records.ts";
import { recover } from "../../src/wal/recovery/recovery.ts";
import { stateOf } from "../support/store/store_state.ts";
import { openStore, randomFrom } from "../support/store/store_access.ts";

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

function createChat(key: string): string {
  return command(
    "JSON.SET",
    key,
    "$",
    JSON.stringify({ n: 0, text: "t".repeat(70_000), items: [] }),
  );
}

function openTarget() {
  return openStore({ shardCount: 2, maxmemoryBytes: 2 ** 26 });
}

/** Replays the WAL except for record `omitted`. Returns the state, and how many changes it took. */
function replay(
  server: ReplayedPath,
  Loader: typeof EntryLoader,
  omitted = -1,
  access = openTarget(),
) {
  let changes = 0;
  const loader = new class extends Loader {
    protected override changed(): void {
      changes++;
    }
  }(access.store, 1024);
  const target: RecordTarget = {
    take: (bytes, view, start, end, sequence) =>
      sequence === omitted ? null : loader.take(bytes, view, start, end),
    endFrame: () => loader.endFrame(),
    applyDeferred: () => loader.applyDeferred(),
  };
  server.sync();
  assert.ok("ok" in recover(server.disk, target));
  return { state: stateOf(access, null), changes };
}

Deno.test("a restart stores a document once for a series of edits, and a replica for each edit", () => {
  const server = new ReplayedPath();
  server.run(createChat("a") + createChat("b"));
  for (let i = 0; i < 500; i++) {
    for (const key of "ab") server.run(command("JSON.ARRAPPEND", key, "$.items", i));
    if (i === 250) server.run(command("EXPIRE", "a", 1000));
  }
  const restart = replay(server, EntryLoader);
  assert.ok(restart.state === server.state);
  assert.equal(restart.changes, 5);
  assert.equal(replay(server, ReplicaLoader).changes, 1003);
});

Deno.test("a restart applies its deferred patches when they reach 16 MiB", () => {
  const server = new ReplayedPath();
  server.run(createChat("k"));
  for (let i = 0; i < 600; i++) {
    server.run(command("JSON.SET", "k", "$.n", JSON.stringify(`${i}`.padEnd(30_000))));
  }
  const restart = replay(server, EntryLoader);
  assert.ok(restart.state === server.state);
  assert.equal(restart.changes, 3);
});

Deno.test("deferred patches of keys with one hash stay apart", () => {
  const server = new ReplayedPath();
  server.run(createChat("a") + createChat("b"));
  for (const key of "aabab") server.run(command("JSON.ARRAPPEND", key, "$.items", `"${key}"`));
  const target = openTarget();
  target.store.hash = () => 1;
  assert.ok(replay(server, EntryLoader, -1, target).state === server.state);
});

Deno.test("a series of patches ends at a missing record", () => {
  const server = new ReplayedPath();
  server.run(createChat("k"));
  const states: string[] = [];
  for (let i = 0; i < 12; i++) {
    states.push(server.state);
    // Every other edit keeps the length, so that only the hash reveals its absence.
    const words = i % 2 === 0 ? ["JSON.NUMINCRBY", "k", "$.n"] : ["JSON.ARRAPPEND", "k", "$.items"];
    server.run(command(...words, 1));
  }
  // Each increment overwrites the earlier ones, so only the last is needed.
  for (const i of [1, 5, 9, 10, 11]) {
    assert.ok(replay(server, EntryLoader, i + 2).state === states[i], `edit ${i}`);
  }
});

Deno.test("deferred patches keep their order with the other effects on their keys", () => {
  const server = new ReplayedPath();
  const key = (): string => "abc"[random.below(3)];
  const others = [
    () => createChat(key()),
    () => createChat(key()),
    () => command("FLUSHDB") + createChat(key()),
    () => command("DEL", key()),
    () => command("RENAME", key(), key()),
    () => command("COPY", key(), key(), "REPLACE"),
    () => command("EXPIRE", key(), 1000 + random.below(1000)),
    () => command("PERSIST", key()),
  ];
  for (let i = 1; i <= 600; i++) {
    server.run(command("JSON.ARRAPPEND", key(), "$.items", i));
    if (i % 3 === 0) server.run(others[random.below(others.length)]());
    if (i % 6 === 0) assert.ok(server.replayed(1) === server.state, `${LABEL}, step ${i}`);
  }
});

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

Deno.test("a corrupt patch is rejected, or stays within the limit", () => {
  const old = new FlatBytes(Uint8Array.from({ length: 200 }, (_, i) => i));
  const pieces = [old.piece(0, 90), Uint8Array.of(1, 2, 3), old.piece(100, 100)];
  const patch = createPatch(old.bytes, old, pieces);
  assert.deepEqual(applyPatch(patch, old, 300)!.slice(0, -WORD_PADDING_BYTES), joinBytes(pieces));
  for (let i = 0; i < 50_000; i++) {
    const corrupt = patch.slice(0, patch.length - random.below(2) * random.below(patch.length));
    corrupt[random.below(corrupt.length)] = random.below(256);
    assert.ok((applyPatch(corrupt, old, 200)?.length ?? 0) <= 200 + WORD_PADDING_BYTES, LABEL);
    assert.ok((viewPatched([corrupt, corrupt], old, 200)?.lengthBytes ?? 0) <= 200, LABEL);
  }
});
