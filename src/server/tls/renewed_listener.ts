// Accepts clients of TLS, with a new certificate as soon as there is one: the next listener begins before the last one
// ends, so that nobody is refused.
import { TLS_LISTENERS_OVERLAP_MS } from "../../limits.ts";

/** The runtime accepts a client that waits already before so many microtasks have run. */
const MICROTASKS = 16;

/** What a server accepts clients from. */
export interface Acceptor {
  accept(): Promise<Deno.Conn>;
  close(): void;
}

export class RenewedListener implements Acceptor {
  /** Null between `vacate()` and `renew()`. */
  #current: Acceptor | null;
  #isClosed = false;
  readonly #ended = new WeakSet<Acceptor>();
  readonly #waiting: ((accepted: Promise<Deno.Conn>) => void)[] = [];
  readonly #accepted: Promise<Deno.Conn>[] = [];
  /** Called once the next client is asked for. */
  readonly #onAsked: (() => void)[] = [];

  constructor(listener: Acceptor) {
    this.#current = listener;
    void this.#take(listener);
  }

  accept(): Promise<Deno.Conn> {
    const first = this.#accepted.shift();
    if (first !== undefined) return first;
    const next = new Promise<Deno.Conn>((resolve) => this.#waiting.push(resolve));
    for (const call of this.#onAsked.splice(0)) call();
    return next;
  }

  /** Goes on with another listener on the same port. */
  renew(listener: Acceptor): void {
    const old = this.#current;
    this.#current = listener;
    void this.#take(listener);
    // Where clients come more often, `#take()` has ended it by then.
    if (old !== null) setTimeout(() => this.#end(old), TLS_LISTENERS_OVERLAP_MS);
  }

  /** Frees the port until `renew()`, for platforms on which two listeners cannot share it. */
  vacate(): void {
    const old = this.#current;
    this.#current = null;
    if (old !== null) this.#end(old);
  }

  /** Closes one with a successor; once more does nothing. */
  #end(listener: Acceptor): void {
    if (this.#ended.has(listener)) return;
    this.#ended.add(listener);
    listener.close();
  }

  close(): void {
    this.#isClosed = true;
    this.#current?.close();
  }

  /** Each listener has one call of `accept()` under way; what comes while nobody asks waits. */
  async #take(listener: Acceptor): Promise<void> {
    for (;;) {
      const accepted = listener.accept();
      if (listener !== this.#current && await isWaiting(accepted)) return this.#end(listener);
      const isOpen = await accepted.then(() => true, () => false);
      // The end of a listener that has a successor is nobody's concern.
      if (!isOpen && listener !== this.#current) return;
      this.#give(accepted);
      if (!isOpen && this.#isClosed) return;
      // The caller knows whether it was the client's fault, and pauses if it was not.
      while (!isOpen && this.#waiting.length === 0) {
        await new Promise<void>((resolve) => this.#onAsked.push(resolve));
      }
    }
  }

  #give(accepted: Promise<Deno.Conn>): void {
    const waiting = this.#waiting.shift();
    if (waiting !== undefined) waiting(accepted);
    else this.#accepted.push(accepted);
  }
}

/**
 * Whether no client was there to be accepted. The system refuses those that wait when a listener is closed, so this is the
 * moment for it.
 */
async function isWaiting(accepted: Promise<unknown>): Promise<boolean> {
  let isDone = false;
  const end = () => void (isDone = true);
  accepted.then(end, end);
  for (let i = 0; i < MICROTASKS && !isDone; i++) await null;
  return !isDone;
}
