// The WebSocket clients that show the dashboard. Each gets the history first, and then one message
// per second.
import { DASHBOARD_SAMPLES_PER_MESSAGE, HTTP_SOCKET_STATS_BEHIND_BYTES } from "../limits.ts";
import { type DashboardFeed, sampleColumns } from "./dashboard_feed.ts";

/** The seconds between refreshes of the dashboard's slow commands. Each queries all workers. */
const DASHBOARD_SLOW_LOG_TICKS = 5;

/** Sent in place of the data to a user without the permission for CONFIG GET or SLOWLOG GET. */
const NO_PARAMETERS = "[]";
const NO_SLOW_LOG = '{"count":0,"slowerThanUs":-1,"entries":[],"isDenied":true}';

interface Subscriber {
  readonly feedDenial: string | null;
  readonly waitingBytes: number;
  mayRun(command: string): boolean;
  send(text: string): void;
}

/** The encoded contents of one message to the dashboard. */
interface Part extends SentState {
  readonly text: string;
  /** Whether the samples reach up to the present, so that no further message is needed. */
  readonly isUpToDate: boolean;
}

interface SentState {
  /** The time of the last sample. */
  afterMs: number;
  parameters: string;
  slow: string;
}

export class DashboardSubscribers {
  readonly #feed: DashboardFeed;
  readonly #notReadyReason: () => string | null;
  readonly #lastSent = new Map<Subscriber, SentState>();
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

  /** Sends the history after `afterMs`, or all of it for 0. */
  add(client: Subscriber, afterMs: number): void {
    this.#lastSent.set(client, { afterMs, parameters: "", slow: "" });
    client.send(`{"dashboard":{"facts":${this.#feed.facts()}}}`);
    if (this.#slowLogJson === "") void this.#refreshSlowLog();
    this.#sendUpdate(client, new Map());
  }

  has(client: Subscriber): boolean {
    return this.#lastSent.has(client);
  }

  delete(client: Subscriber): void {
    this.#lastSent.delete(client);
  }

  /** Call once a second. */
  tick(): void {
    if (this.#ticks++ % DASHBOARD_SLOW_LOG_TICKS === 0) void this.#refreshSlowLog();
    // Most clients need the same samples, so they are encoded once.
    const columns = new Map<number, Part>();
    for (const client of this.#lastSent.keys()) this.#sendUpdate(client, columns);
  }

  /** Sends the client its new samples, unless it lags behind. A skipped client gets them later. */
  #sendUpdate(client: Subscriber, written: Map<number, Part>): void {
    const lastSent = this.#lastSent.get(client)!;
    if (client.waitingBytes >= HTTP_SOCKET_STATS_BEHIND_BYTES) return;
    if (client.feedDenial !== null) return;
    let parts = written.get(lastSent.afterMs);
    if (parts === undefined) {
      const samples = this.#feed.samplesAfter(lastSent.afterMs);
      const text = `"samples":${sampleColumns(samples)},"now":${
        this.#feed.now(Date.now(), this.#notReadyReason())
      }`;
      parts = {
        afterMs: samples.at(-1)?.atMs ?? lastSent.afterMs,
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
