// Simulated time. Events run in time order, and pending promises settle between them.

interface Event {
  readonly atMs: number;
  readonly order: number;
  readonly run: () => void;
}

export class SimulatedTime {
  nowMs = 0;
  #count = 0;
  /** A min-heap by time. */
  readonly #events: Event[] = [];

  /** `promiseDepth` is the longest chain of awaits that one event may cause. */
  constructor(readonly promiseDepth: number = 8) {}

  after(ms: number, run: () => void): void {
    const events = this.#events, event = { atMs: this.nowMs + ms, order: this.#count++, run };
    let i = events.length;
    for (; i > 0; i = (i - 1) >> 1) {
      const above = events[(i - 1) >> 1]!;
      if (!isBefore(event, above)) break;
      events[i] = above;
    }
    events[i] = event;
  }

  async runTo(endMs: number): Promise<void> {
    const events = this.#events;
    while (events.length > 0 && events[0]!.atMs <= endMs) {
      const event = this.#take();
      this.nowMs = event.atMs;
      event.run();
      for (let i = 0; i < this.promiseDepth; i++) await null;
    }
    this.nowMs = endMs;
  }

  #take(): Event {
    const events = this.#events, first = events[0]!, last = events.pop()!, { length } = events;
    if (length === 0) return first;
    let i = 0;
    for (;;) {
      let below = 2 * i + 1;
      if (below >= length) break;
      if (below + 1 < length && isBefore(events[below + 1]!, events[below]!)) below++;
      if (!isBefore(events[below]!, last)) break;
      events[i] = events[below]!;
      i = below;
    }
    events[i] = last;
    return first;
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || a.atMs === b.atMs && a.order < b.order;
}
