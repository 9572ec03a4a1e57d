// The pool of `fetch` that serves one client connection, for as long as that keeps using it.
import { OWN_IDLE_MS_MAX } from "../resources/proxy_limits.ts";
import type { Sweep, Swept } from "../resources/sweep.ts";

export class OwnPool implements Swept {
  sweepIndex = -1;
  /** Null while the client uses the shared pool. */
  client: Deno.HttpClient | null = null;
  #runningCount = 0;
  #endedAtMs = -Infinity;

  constructor(readonly sweep: Sweep) {}

  /** The time since the client's last request has ended. */
  get idleMs(): number {
    return this.sweep.nowMs() - this.#endedAtMs;
  }

  get restsUntilMs(): number {
    return this.#endedAtMs + OWN_IDLE_MS_MAX;
  }

  beginRequest(): void {
    this.#runningCount++;
    this.sweep.delete(this);
  }

  endRequest(): void {
    this.#runningCount--;
    this.#endedAtMs = this.sweep.nowMs();
    if (this.#runningCount === 0 && this.client !== null) this.sweep.add(this);
  }

  onSweep(nowMs: number): void {
    if (nowMs > this.restsUntilMs) this.close();
  }

  /** Closes the idle connections. Running requests go on. */
  close(): void {
    this.sweep.delete(this);
    this.client?.close();
    this.client = null;
  }
}
