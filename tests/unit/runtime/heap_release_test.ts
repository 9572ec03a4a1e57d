// When a thread collects its garbage.
import assert from "node:assert/strict";
import { HeapRelease } from "../../../src/runtime/heap_release.ts";

const MIB = 2 ** 20;

function open() {
  const state = {
    bytes: 10 * MIB,
    liveBytes: 10 * MIB,
    collections: 0,
    compactions: 0,
    trims: 0,
    commands: 0,
    nowMs: 0,
  };
  const release = new HeapRelease({
    usedBytes: () => state.bytes,
    collect: () => (state.collections++, state.bytes = state.liveBytes),
    compact: () => state.compactions++,
    trimAllocator: () => state.trims++,
  });
  const pass = (seconds: number, commandsPerSecond: number, clients = 1) => {
    for (let i = 0; i < seconds; i++) {
      release.run(state.commands += commandsPerSecond, clients, state.nowMs += 1000);
    }
  };
  return { state, pass, release };
}

Deno.test("HeapRelease collects once after a burst, and during one only if the heap is huge", () => {
  const { state, pass } = open();
  state.bytes = 60 * MIB;
  pass(60, 10_000);
  assert.deepEqual([state.collections, state.trims], [0, 0]);
  pass(60, 0);
  assert.deepEqual([state.collections, state.trims], [1, 1]);
  state.bytes = 300 * MIB;
  pass(1, 10_000);
  assert.equal(state.collections, 2);
});

Deno.test("HeapRelease collects when many clients have left", () => {
  const { state, pass } = open();
  pass(10, 0, 2000);
  assert.equal(state.collections, 0);
  pass(10, 0, 1);
  assert.equal(state.collections, 1);
});

Deno.test("HeapRelease does not collect a heap that has not grown", () => {
  const { state, pass } = open();
  pass(600, 5);
  assert.equal(state.collections, 0);
});

Deno.test("HeapRelease collects again what was still in use, at growing intervals", () => {
  const { state, pass } = open();
  state.bytes = state.liveBytes = 60 * MIB;
  pass(1, 1);
  pass(600, 0);
  assert.ok(state.collections <= 9, `${state.collections} collections`);
  state.liveBytes = 10 * MIB;
  pass(600, 0);
  assert.equal(state.bytes, 10 * MIB);
});

Deno.test("HeapRelease compacts once after startup, unless a client has connected", () => {
  for (const [clients, compactions] of [[0, 1], [1, 0]]) {
    const { state, pass } = open();
    pass(10, 0, clients);
    pass(60, 0, 0);
    assert.equal(state.compactions, compactions);
  }
});

Deno.test("HeapRelease collects a little garbage once a minute under light load, and when that ends", () => {
  const { state, pass } = open();
  for (let second = 0; second < 150; second++) {
    state.bytes = 20 * MIB;
    pass(1, 10);
  }
  assert.equal(state.collections, 2);
  pass(6, 0);
  assert.equal(state.collections, 3);
  state.bytes = 40 * MIB;
  pass(3, 10);
  assert.equal(state.collections, 4, "much garbage does not wait");
});

Deno.test("HeapRelease does not collect repeatedly for the code that a slow startup has loaded", () => {
  const { state, pass, release } = open();
  pass(10, 0, 0);
  state.liveBytes = 20 * MIB;
  state.bytes = state.liveBytes;
  release.noteStartupEnd();
  pass(10, 0, 0);
  state.bytes = 60 * MIB;
  pass(600, 1);
  assert.deepEqual([state.compactions, state.collections], [2, 1]);
});

Deno.test("HeapRelease compacts once if startup has left garbage too", () => {
  const { state, pass } = open();
  state.liveBytes = 20 * MIB;
  state.bytes = 40 * MIB;
  pass(3, 1, 0);
  pass(600, 0, 0);
  assert.deepEqual([state.compactions, state.collections], [1, 0]);
});
