// The WebSocket clients that show the dashboard. Each gets the history first, and then one message
// per second. One that asks for the day's history gets it in messages of its own.
import { fromWallMs, toWallMs } from "../clock.ts";
import { DASHBOARD_SAMPLES_PER_MESSAGE, HTTP_SOCKET_STATS_BEHIND_BYTES } from "../limits.ts";
import { type DashboardFeed, roundedForMinute, sampleColumns } from "./dashboard_feed.ts";

/** The seconds between refreshes of the dashboard's slow commands. Each queries all workers. */
const DASHBOARD_SLOW_LOG_TICKS = 5;

/** Sent in place of the data to a user without the permission for CONFIG GET or SLOWLOG GET. */
const NO_PARAMETERS = "null";
const NO_SLOW_LOG = '{"count":0,"slowerThanUs":-1,"entries":[],"isDenied":true}';
/** The commands with which the Keys page writes. It offers only those that its user may run. */
const KEY_WRITES: readonly string[] = "set expire persist del hsetnx hsetex hdel".split(" ");

interface Subscriber {
  readonly feedDenial: string | null;
  readonly waitingBytes: number;
  mayRun(command: string): boolean;
  mayChangeSomeKey(command: string): boolean;
  send(text: string): void;
}

/** The encoded contents of one message to the dashboard. */
interface Part extends SentState {
  readonly text: string;
  /** Whether the samples reach up to the present, so that no further message is needed. */
  readonly isUpToDate: boolean;
}

interface SentState {
  /** The time of the last sample, on the expiry clock, which never steps back. */
  afterMs: number;
  parameters: string;
  slow: string;
}

export class DashboardSubscribers {
  readonly #feed: DashboardFeed;
  readonly #notReadyReason: () => string | null;
  readonly #lastSent = new Map<Subscriber, SentState>();
  /** The end of the last minute that each client has of the day, on the expiry clock. */
  readonly #lastMinuteMs = new Map<Subscriber, number>();
  #slowLogJson = "";
  #isRefreshing = false;
  #ticks = 0;

  constructor(feed: DashboardFeed, notReadyReason: () => string | null) {
    this.#feed = feed;
    this.#notReadyReason = notReadyReason;
  }

  get size(): number {
    return this.#lastSent.size;
  }

  /** Sends the history after `afterMs`, and the day's from `dayFromMs` if given. 0 means all. */
  add(client: Subscriber, afterMs: number, dayFromMs?: number): void {
    this.#lastSent.set(client, { afterMs: fromWallMs(afterMs), parameters: "", slow: "" });
    if (dayFromMs === undefined) this.#lastMinuteMs.delete(client);
    else this.#lastMinuteMs.set(client, fromWallMs(dayFromMs));
    const writes = JSON.stringify(KEY_WRITES.filter((name) => client.mayChangeSomeKey(name)));
    client.send(`{"dashboard":{"facts":${this.#feed.facts()},"writes":${writes}}}`);
    if (this.#slowLogJson === "") void this.#refreshSlowLog();
    this.#sendUpdate(client, new Map());
    this.#sendDay(client);
  }

  has(client: Subscriber): boolean {
    return this.#lastSent.has(client);
  }

  delete(client: Subscriber): void {
    this.#lastSent.delete(client);
    this.#lastMinuteMs.delete(client);
  }

  /** Call once a second. */
  tick(): void {
    if (this.#ticks++ % DASHBOARD_SLOW_LOG_TICKS === 0) void this.#refreshSlowLog();
    // Most clients need the same samples, so they are encoded once.
    const columns = new Map<number, Part>();
    for (const client of this.#lastSent.keys()) this.#sendUpdate(client, columns);
    for (const client of this.#lastMinuteMs.keys()) this.#sendDay(client);
  }

  /** Sends the client its new samples, unless it lags behind. A skipped client gets them later. */
  #sendUpdate(client: Subscriber, written: Map<number, Part>): void {
    const lastSent = this.#lastSent.get(client)!;
    if (!canReceive(client)) return;
    let parts = written.get(lastSent.afterMs);
    if (parts === undefined) {
      const samples = this.#feed.samplesAfter(toWallMs(lastSent.afterMs));
      const text = `"samples":${sampleColumns(samples)},"now":${
        this.#feed.now(Date.now(), this.#notReadyReason())
      }`;
      parts = {
        afterMs: samples.length === 0 ? lastSent.afterMs : fromWallMs(samples.at(-1)!.atMs),
        parameters: this.#feed.parameters(),
        slow: this.#slowLogJson,
        isUpToDate: samples.length < DASHBOARD_SAMPLES_PER_MESSAGE,
        text,
      };
      written.set(lastSent.afterMs, parts);
    }
    const parameters = client.mayRun("config|get") ? parts.parameters : NO_PARAMETERS;
    const slow = client.mayRun("slowlog|get") ? parts.slow : NO_SLOW_LOG;
    const news = [parts.text];
    if (parameters !== lastSent.parameters) news.push(`"parameters":${parameters}`);
    if (slow !== lastSent.slow) news.push(`"slow":${slow}`);
    lastSent.afterMs = parts.afterMs;
    lastSent.parameters = parameters;
    lastSent.slow = slow;
    client.send(`{"dashboard":{${news.join(",")}}}`);
    // The history is sent in pieces, between which other clients are served.
    if (!parts.isUpToDate) {
      setTimeout(() => this.#lastSent.has(client) && this.#sendUpdate(client, new Map()), 0);
    }
  }

  /** Sends the client's last minute again, because it may have changed, and the later ones. */
  #sendDay(client: Subscriber): void {
    const lastMinuteMs = this.#lastMinuteMs.get(client);
    if (lastMinuteMs === undefined || !canReceive(client)) return;
    const minutes = this.#feed.minutesFrom(toWallMs(lastMinuteMs));
    if (minutes.length === 0) return;
    this.#lastMinuteMs.set(client, fromWallMs(minutes.at(-1)!.atMs));
    client.send(`{"dashboard":{"day":${sampleColumns(minutes, roundedForMinute)}}}`);
    if (minutes.length === DASHBOARD_SAMPLES_PER_MESSAGE) {
      setTimeout(() => this.#sendDay(client), 0);
    }
  }

  async #refreshSlowLog(): Promise<void> {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    try {
      this.#slowLogJson = await this.#feed.slowCommands();
    } catch {
      // A worker was too busy to answer. The next tick tries again.
    } finally {
      this.#isRefreshing = false;
    }
  }
}

function canReceive(client: Subscriber): boolean {
  return client.waitingBytes < HTTP_SOCKET_STATS_BEHIND_BYTES && client.feedDenial === null;
}
