// A replacement for this thread's timers and `performance.now()`, which only a test advances.

interface Timer {
  atMs: number;
  readonly periodMs: number | null;
  run(): void;
}

export class SimulatedTimers implements Disposable {
  /** Raising it directly simulates a thread that is too busy for its timers. */
  nowMs = 0;
  firedCount = 0;
  readonly #timers = new Set<Timer>();
  readonly #real = { setTimeout, setInterval, clearTimeout, clearInterval };

  constructor() {
    const starter = (repeats: boolean) => (run: () => void, ms = 0) => {
      const timer = { atMs: this.nowMs + Math.max(1, ms), periodMs: repeats ? ms : null, run };
      this.#timers.add(timer);
      return timer;
    };
    const clear = (timer: Timer) => this.#timers.delete(timer);
    Object.assign(globalThis, {
      setTimeout: starter(false),
      setInterval: starter(true),
      clearTimeout: clear,
      clearInterval: clear,
    });
    performance.now = () => this.nowMs;
  }

  /** Runs the timers of this period in order. */
  advance(ms: number): void {
    const endMs = this.nowMs + ms;
    for (;;) {
      const [next] = [...this.#timers].sort((a, b) => a.atMs - b.atMs);
      if (next === undefined || next.atMs > endMs) break;
      this.nowMs = Math.max(this.nowMs, next.atMs);
      if (next.periodMs === null) this.#timers.delete(next);
      else next.atMs = this.nowMs + next.periodMs;
      this.firedCount++;
      next.run();
    }
    this.nowMs = endMs;
  }

  [Symbol.dispose](): void {
    Object.assign(globalThis, this.#real);
    Reflect.deleteProperty(performance, "now");
  }
}
