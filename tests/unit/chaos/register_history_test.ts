// The quick answer whether a register was linearizable, compared with a search through all orders.
import assert from "node:assert/strict";
import { findContradiction, type Operation } from "../../chaos/register_history.ts";

const NONE = "none";
const HISTORIES = 4000;
const OPERATIONS_MAX = 6;
const MOMENTS = 12;

/** Numbers that are the same in each run. */
function createRandom(seed: number): (below: number) => number {
  return (below) => {
    seed = Math.imul(seed ^ seed >>> 15, 0x2c1b3c6d) + 0x9e3779b9 | 0;
    return ((seed ^ seed >>> 13) >>> 0) % below;
  };
}

function createHistory(random: (below: number) => number): Operation[] {
  const count = 1 + random(OPERATIONS_MAX), values = [NONE];
  return Array.from({ length: count }, (_, i) => {
    const isWrite = random(2) === 0, beganMs = random(MOMENTS) * 10 + i;
    const value = isWrite ? `v${i}` : values[random(values.length)]!;
    if (isWrite) values.push(value);
    const isUnknown = isWrite && random(5) === 0;
    return { isWrite, value, beganMs, endedMs: isUnknown ? Infinity : beganMs + random(40) + 0.5 };
  });
}

/** Tries all orders in which no operation comes before one that had ended when it began. */
function hasOrder(left: readonly Operation[], value: string): boolean {
  if (left.every(({ endedMs }) => endedMs === Infinity)) return true;
  const firstEndMs = Math.min(...left.map(({ endedMs }) => endedMs));
  return left.some((operation) => {
    if (operation.beganMs > firstEndMs) return false;
    if (!operation.isWrite && operation.value !== value) return false;
    const rest = left.filter((other) => other !== operation);
    return hasOrder(rest, operation.isWrite ? operation.value : value);
  });
}

Deno.test("findContradiction() finds one exactly where no order of the operations explains them", () => {
  const random = createRandom(7), counts = [0, 0];
  for (let i = 0; i < HISTORIES; i++) {
    const history = createHistory(random), isSound = hasOrder(history, NONE);
    const found = findContradiction(history, NONE);
    assert.equal(found === null, isSound, `${found}\n${JSON.stringify(history)}`);
    counts[Number(isSound)]!++;
  }
  assert.ok(Math.min(...counts) > HISTORIES / 10, `both happen: ${counts}`);
});

Deno.test("findContradiction() names the old value that was read", () => {
  const write = (value: string, at: number): Operation => ({
    isWrite: true,
    value,
    beganMs: at,
    endedMs: at + 1,
  });
  const history = [write("a", 0), write("b", 10), {
    isWrite: false,
    value: "a",
    beganMs: 20,
    endedMs: 21,
  }];
  assert.equal(findContradiction(history, NONE), "a was read after b had been written over it");
});
