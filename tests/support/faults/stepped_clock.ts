// Steps this thread's clock back by an hour, at a time that all threads read from one file.

export const STEP_MS = 3_600_000;
/** The delay from writing the file to the step, within which every thread notices it. */
const NOTICE_MS = 1000;
const LOOK_MS = 100;

/** Schedules the step for a second from now. */
export function stepSoon(path: string): void {
  Deno.writeTextFileSync(`${path}.new`, String(Date.now() + NOTICE_MS));
  // The rename keeps readers from seeing a partial number.
  Deno.renameSync(`${path}.new`, path);
}

/** Makes `Date.now()` return an hour less from the time in the file on. */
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
