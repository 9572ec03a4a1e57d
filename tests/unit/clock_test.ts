// The expiry clock, under a system clock that steps back and forward.

import assert from "node:assert/strict";
import { Clock, createClockMemory, fromWallMs, toWallMs } from "../../src/clock.ts";

const HOUR_MS = 3_600_000;

Deno.test("nowMs() continues in every thread when the system clock steps back", () => {
  const memory = createClockMemory();
  let wall = 10 * HOUR_MS;
  const first = new Clock(memory, () => wall), second = new Clock(memory, () => wall);
  assert.equal(first.nowMs(), 10 * HOUR_MS);
  wall -= HOUR_MS;
  assert.equal(second.nowMs(), 10 * HOUR_MS);
  wall += 5;
  assert.equal(first.nowMs(), 10 * HOUR_MS + 5);
  assert.equal(second.steppedBackMs, HOUR_MS);
  wall -= 2 * HOUR_MS;
  assert.equal(first.nowMs(), 10 * HOUR_MS + 5);
  wall += 3000;
  assert.equal(second.nowMs(), 10 * HOUR_MS + 3005);
});

Deno.test("nowMs() counts a forward jump as elapsed time", () => {
  let wall = 10 * HOUR_MS;
  const clock = new Clock(createClockMemory(), () => wall);
  clock.nowMs();
  wall += HOUR_MS;
  assert.equal(clock.nowMs(), 11 * HOUR_MS);
  assert.equal(clock.steppedBackMs, 0);
});

Deno.test("nowMs() does not mistake another thread's later reading for a step", () => {
  const memory = createClockMemory();
  let wall = 10 * HOUR_MS;
  const clock = new Clock(memory, () => wall);
  // A thread that is suspended once, for two seconds, after it has looked at the clock.
  let isSuspended = true;
  const late = new Clock(memory, () => {
    const seen = wall;
    if (isSuspended) {
      isSuspended = false;
      wall += 2000;
      clock.nowMs();
    }
    return seen;
  });
  const told = late.nowMs();
  assert.equal(clock.steppedBackMs, 0);
  assert.equal(clock.nowMs(), 10 * HOUR_MS + 2000);
  assert.ok(told <= 10 * HOUR_MS + 2000);
});

Deno.test("toWallMs() and fromWallMs() convert times after a step back, and preserve no expiry", () => {
  let wall = 10 * HOUR_MS;
  const clock = new Clock(createClockMemory(), () => wall);
  clock.nowMs();
  assert.equal(toWallMs(12_345), 12_345);
  assert.equal(fromWallMs(12_345), 12_345);
  wall -= HOUR_MS;
  assert.equal(toWallMs(clock.nowMs()), wall);
  assert.equal(fromWallMs(wall), clock.nowMs());
  assert.equal(toWallMs(0), 0);
  // What has expired long ago must not become "never".
  assert.equal(toWallMs(7), 1);
  new Clock(createClockMemory());
  assert.equal(toWallMs(7), 7);
});

Deno.test("raise() advances the clock for all threads without changing reported times", () => {
  const memory = createClockMemory();
  let wall = 10 * HOUR_MS;
  const clock = new Clock(memory, () => wall), other = new Clock(memory, () => wall);
  clock.nowMs();
  assert.equal(clock.raise(wall - 1), 0);
  assert.equal(clock.raise(wall + 700), 700);
  assert.equal(other.nowMs(), 10 * HOUR_MS + 700);
  assert.equal(toWallMs(12_345), 12_345);
  wall += 5;
  assert.equal(other.nowMs(), 10 * HOUR_MS + 705);
  // It is put back besides.
  wall -= HOUR_MS;
  assert.equal(other.nowMs(), 10 * HOUR_MS + 705);
  assert.equal(clock.steppedBackMs, HOUR_MS);
  assert.equal(clock.raise(10 * HOUR_MS + 705), 0);
});

Deno.test("keys that another node has expired stay expired if the system clock then steps back", () => {
  let wall = 10 * HOUR_MS;
  const clock = new Clock(createClockMemory(), () => wall);
  clock.raise(wall + 500);
  wall -= HOUR_MS;
  assert.equal(clock.nowMs(), 10 * HOUR_MS + 500);
});
