// Watches a model call, or a wait for another's call, so that a hung one captures no retries.
//
// A call is abandoned once a client has left it and the model has been silent for seconds. Its
// leases then end, so the next equal request starts another call, on any worker or node. The
// abandoned call goes on, because it may only be slow. The first call to finish stores the answer,
// and the others find it in the store and serve their clients from there.
//
// Requests that wait for a lease see nothing of the call. It therefore announces the progress of a
// slow answer to them, and is abandoned if that answer stalls, even if no client has left.
import { sleep } from "../runtime/sleep.ts";
import type { Claims, Decoder } from "./claims.ts";
import {
  ABANDONED_AFTER_MS,
  DEPARTURE_POLL_MS,
  PROGRESS_MS,
  UNATTENDED_MS_MAX,
} from "./proxy_limits.ts";

export interface WatchedCall<Found> {
  readonly claims: Claims;
  /** False while it waits for the leases of other calls. */
  readonly isCalling: boolean;
  readonly decode: Decoder<Found>;
  /** Returns the keys that still lack a value. */
  keys(): readonly string[];
  hasClients(): boolean;
  /** Whether the answer is passed on as it arrives, while other requests may wait for its end. */
  isRelaying(): boolean;
  /** Reports that the awaited call is receiving its answer. */
  onProgress(): void;
  /** Takes a value that another call has stored. */
  onFound(key: string, found: Found): void;
  abort(): void;
  logError(error: unknown): void;
}

const TICK_MS = 250;
/** A call of this age gets a backup claim. Faster calls cannot be abandoned, and so need none. */
const BACKUP_AFTER_MS = ABANDONED_AFTER_MS / 2;

export class CallWatch<Found> {
  readonly #call: WatchedCall<Found>;
  readonly #timer: ReturnType<typeof setInterval>;
  readonly #startedAtMs = performance.now();
  #heardAtMs = this.#startedAtMs;
  /** When somebody last waited for the answer. */
  #wantedAtMs = this.#startedAtMs;
  /** When progress was last announced or looked for. The first interval is skipped. */
  #sharedAtMs = this.#startedAtMs + PROGRESS_MS;
  #hasHeaders = false;
  #needsBackup: boolean;
  /** Set from a client's departure until the model sends something, or the call is abandoned. */
  #doubt: PromiseWithResolvers<void> | null = null;
  #ticking: Promise<unknown> | null = null;
  #isStopped = false;

  constructor(call: WatchedCall<Found>) {
    this.#call = call;
    this.#needsBackup = call.isCalling;
    this.#timer = setInterval(() => {
      if (call.isRelaying()) this.abandonIfStalled();
      this.#startTick();
    }, TICK_MS);
  }

  get isSilent(): boolean {
    return performance.now() - this.#heardAtMs >= ABANDONED_AFTER_MS;
  }

  /** Resolves once it is known whether a client's departure abandons the call. Null if it is. */
  get doubt(): Promise<void> | null {
    return this.#doubt?.promise ?? null;
  }

  /** If the call is stalling, waits for news of clients that have just left. A retry can be first. */
  awaitDepartures(): Promise<void> | null {
    const isStalling = performance.now() - this.#heardAtMs >= ABANDONED_AFTER_MS / 2;
    return isStalling ? sleep(1.5 * DEPARTURE_POLL_MS) : null;
  }

  noteHeaders(): void {
    this.noteProgress();
    this.#hasHeaders = true;
    this.#sharedAtMs = this.#heardAtMs + PROGRESS_MS;
  }

  /** Abandons an answer that has stalled. Many clients time out only on headers, and never leave. */
  abandonIfStalled(): void {
    if (this.#hasHeaders && this.isSilent && this.#call.claims.keyCount > 0) this.noteDeparture();
  }

  noteProgress(): void {
    this.#heardAtMs = performance.now();
    this.#endDoubt();
  }

  noteDeparture(): void {
    if (this.#isStopped) return;
    this.#doubt ??= Promise.withResolvers();
    // The client's next request may be on its way already.
    if (this.isSilent) this.#startTick();
  }

  /** Resolves once the watch no longer uses the claims. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearInterval(this.#timer);
    this.#endDoubt();
    await this.#ticking;
  }

  #startTick(): void {
    this.#ticking ??= this.#tick().catch(this.#call.logError).finally(() => this.#ticking = null);
  }

  async #tick(): Promise<void> {
    const call = this.#call, { claims } = call, nowMs = performance.now();
    if (this.#needsBackup && nowMs - this.#startedAtMs >= BACKUP_AFTER_MS) {
      this.#needsBackup = false;
      await claims.takeBackup(call.keys());
    }
    if (nowMs - this.#sharedAtMs >= PROGRESS_MS) await this.#shareProgress(nowMs);
    if (this.#doubt !== null && this.isSilent) {
      // Without a backup claim the answer could not be stored. That bounds the abandoned calls.
      if (!claims.hasBackup && !call.hasClients()) call.abort();
      await (call.isCalling ? claims.releaseKeys() : claims.breakLeases(call.keys()));
      this.#endDoubt();
    }
    // A call that may be another's rival soon notices if that has taken its keys.
    if (claims.hasRival) await claims.renew();
    const isRetried = call.isCalling && claims.keyCount === 0 && await this.#lookForAnswer();
    if (isRetried && claims.hasBackup || call.hasClients()) this.#wantedAtMs = nowMs;
    else if (nowMs - this.#wantedAtMs >= UNATTENDED_MS_MAX) call.abort();
  }

  async #shareProgress(nowMs: number): Promise<void> {
    const call = this.#call, hasHeard = this.#hasHeaders && this.#heardAtMs > this.#sharedAtMs;
    this.#sharedAtMs = nowMs;
    if (call.isCalling) {
      if (hasHeard && call.isRelaying()) await call.claims.announceProgress();
    } else if (await call.claims.seesProgress(call.keys())) {
      this.noteProgress();
      call.onProgress();
    }
  }

  /** Takes the values that other calls have stored. Returns whether such a call is still running. */
  async #lookForAnswer(): Promise<boolean> {
    const call = this.#call;
    for (const key of call.keys()) {
      const result = await call.claims.peek(key, call.decode);
      if (typeof result === "string") return result === "busy";
      call.onFound(key, result.found);
    }
    return false;
  }

  #endDoubt(): void {
    this.#doubt?.resolve();
    this.#doubt = null;
  }
}
