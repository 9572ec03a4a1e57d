// Puts this thread's clock back by an hour, at a moment that all threads of a process read from the same file.

export const STEP_MS = 3_600_000;
/** From the writing of the file to the step: each thread has looked by then, or looks before it tells a later time. */
const NOTICE_MS = 1000;
const LOOK_MS = 100;

/** Puts back the clocks that go by the file, a second from now. */
export function stepSoon(path: string): void {
  Deno.writeTextFileSync(`${path}.new`, String(Date.now() + NOTICE_MS));
  // Nobody reads half a number.
  Deno.renameSync(`${path}.new`, path);
}

/** From the moment in the file on, by the clock as it is now, `Date.now()` gives an hour less. */
export function stepClock(path: string): void {
  const now = Date.now;
  let atMs = Infinity, lookedAtMs = 0;
  Date.now = () => {
    const ms = now();
    if (atMs === Infinity && ms - lookedAtMs >= LOOK_MS) {
      lookedAtMs = ms;
      try {
        atMs = Number(Deno.readTextFileSync(path));
      } catch {
        // There is no file yet.
      }
    }
    return ms < atMs ? ms : ms - STEP_MS;
  };
}
