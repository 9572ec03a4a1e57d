// The rules by which the workers' tickers sleep, and are woken.
//
// A command on any worker can give work to all the others, such as a key that expires soon. A
// ticker that falls asleep therefore sets a shared flag, and then checks for work once more. While
// the flag is set, every worker checks after each batch, and wakes all tickers if it finds work.
// Many requests count as work too, so a busy server makes no such checks.
import type { Services } from "../commands/services.ts";
import { ProcessState } from "../config/settings.ts";
import { LIGHT_BATCHES_PER_S_MAX } from "../limits.ts";
import { Ticker, type TickerHost } from "../process/ticker.ts";
import { TOPIC } from "../process/topics.ts";
import { SECOND_MS } from "../runtime/second_timer.ts";
import { type Store, StoreWatch } from "../store/store.ts";
import type { Session } from "../session.ts";

/** Keys that expire this soon need ticks. It exceeds the interval of a sleeping ticker's checks. */
const EXPIRY_AHEAD_MS = 1.5 * SECOND_MS;
/** A batch that takes this long is event loop lag, and may have left much garbage. */
const LONG_BATCH_MS = 50;
const NO_BYTES = new Uint8Array(0);

type TickServices = Pick<Services, "settings" | "metrics" | "bus" | "cluster">;

export class TickControl implements TickerHost {
  readonly ticker: Ticker = new Ticker(this);
  readonly #store: Store;
  readonly #watch: StoreWatch;
  readonly #services: TickServices;
  readonly #nowMs: () => number;
  #evictionSettings: readonly unknown[] = [];
  /** The second in which requests are being counted, and their total at its start. */
  #secondEndsAtMs = 0;
  #requestsBefore = 0;

  /** `nowMs` is the clock that expiry times refer to. */
  constructor(store: Store, services: TickServices, nowMs: () => number) {
    this.#store = store;
    this.#watch = new StoreWatch(store.shards);
    this.#services = services;
    this.#nowMs = nowMs;
    services.bus.reader.listen(TOPIC.ticks, () => this.ticker.wake());
  }

  needsTicks(): boolean {
    const isNeeded = this.#hasWork(this.#nowMs());
    if (isNeeded) this.wakeAll();
    const nowMs = performance.now();
    if (nowMs >= this.#secondEndsAtMs || this.ticker.isAsleep) {
      this.#secondEndsAtMs = nowMs + SECOND_MS;
      this.#requestsBefore = this.#requestCount;
    }
    return isNeeded;
  }

  announceSleep(): void {
    this.#services.settings.noteSleepingTicker();
  }

  /** Call after each batch while `Settings.hasSleepingTicker`. */
  checkBatch({ lastCommandAtMs, proxyVerb }: Session): void {
    // The proxy's lookups and leases leave no work.
    if (proxyVerb !== undefined && proxyVerb !== "write" && proxyVerb !== "delete") return;
    const nowMs = this.#nowMs();
    const tookMs = nowMs - lastCommandAtMs;
    if (tookMs >= LONG_BATCH_MS) this.ticker.wake(tookMs);
    if (this.#hasWork(nowMs)) this.wakeAll();
  }

  /** Wakes the tickers of all workers. */
  wakeAll(): void {
    const { settings, bus: { outbox } } = this.#services;
    this.ticker.wake();
    if (!settings.takeSleepingTickers()) return;
    // Separately, so that one full inbox does not delay the others.
    for (const worker of outbox.others) void outbox.send([worker], TOPIC.ticks, NO_BYTES, Infinity);
  }

  #hasWork(nowMs: number): boolean {
    const { settings, cluster } = this.#services;
    return cluster !== null || settings.state !== ProcessState.READY ||
      settings.latencyThresholdMs > 0 || this.#haveSettingsChanged() ||
      this.#watch.hasWork(nowMs + EXPIRY_AHEAD_MS) ||
      this.#requestCount - this.#requestsBefore > LIGHT_BATCHES_PER_S_MAX;
  }

  /** A request that passes through the proxy runs no command. */
  get #requestCount(): number {
    const { metrics } = this.#services;
    return metrics.counter("batches") + metrics.counter("upstreamResponses");
  }

  /** Whether a setting that background eviction applies has changed since the last call. */
  #haveSettingsChanged(): boolean {
    const { evictionPolicy, isAdmitting, lfuDecayMinutes, cacheRules } = this.#services.settings;
    const { limitBytes } = this.#store.account;
    const before = this.#evictionSettings;
    this.#evictionSettings = [evictionPolicy, isAdmitting, lfuDecayMinutes, cacheRules, limitBytes];
    return this.#evictionSettings.some((value, i) => value !== before[i]);
  }
}
