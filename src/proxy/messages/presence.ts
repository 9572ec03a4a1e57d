// Whether a client still waits for the headers of its response, or its connection is still open.

export class Presence {
  hasLeft = false;
  #leftAtMs: number | null = null;
  /** Set by whatever serves the request at the moment. */
  onLeft: (() => void) | null = null;

  /** The presence of a request has that of its `connection`, and its `offeredEncodings()`. */
  constructor(readonly connection?: Presence, readonly encodings?: string) {}

  /** The time since the client has left, or 0. */
  get absenceMs(): number {
    return this.#leftAtMs === null ? 0 : performance.now() - this.#leftAtMs;
  }

  leave(): void {
    if (this.hasLeft) return;
    this.hasLeft = true;
    this.#leftAtMs = performance.now();
    this.onLeft?.();
  }
}
