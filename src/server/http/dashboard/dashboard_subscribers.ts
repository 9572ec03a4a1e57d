// The WebSocket clients that show the dashboard. Each gets the history first, and then one message
// per second.
import {
  DASHBOARD_SAMPLES_PER_MESSAGE,
  DASHBOARD_SLOW_LOG_TICKS,
  HTTP_SOCKET_STATS_BEHIND_BYTES,
} from "../../../limits.ts";
import { type DashboardFeed, sampleColumns } from "./dashboard_feed.ts";
import type { Session } from "../../../session.ts";
import { commandDenial } from "../equivalent_command.ts";

/** What a user without the permission for CONFIG GET or SLOWLOG GET is sent instead. */
const NO_PARAMETERS = "[]";
const NO_SLOW_LOG = '{"count":0,"slowerThanUs":-1,"entries":[],"isDenied":true}';

interface Subscriber {
  readonly session: Session;
  readonly feedDenial: string | null;
  readonly waitingBytes: number;
  send(text: string): void;
}

/** The samples of one message. */
interface Part extends Told {
  readonly text: string;
  /** Whether these are the latest samples. */
  readonly isAll: boolean;
}

interface Told {
  /** The time of the last sample. */
  afterMs: number;
  parameters: string;
  slow: string;
}

export class DashboardSubscribers {
  readonly #feed: DashboardFeed;
  readonly #notReadyReason: () => string | null;
  readonly #told = new Map<Subscriber, Told>();
  #slow = "";
  #isAsking = false;
  #ticks = 0;

  constructor(feed: DashboardFeed, notReadyReason: () => string | null) {
    this.#feed = feed;
    this.#notReadyReason = notReadyReason;
  }

  get size(): number {
    return this.#told.size;
  }

  /** Sends the history after `afterMs`, or all of it for 0. */
  add(client: Subscriber, afterMs: number): void {
    this.#told.set(client, { afterMs, parameters: "", slow: "" });
    client.send(`{"dashboard":{"facts":${this.#feed.facts()}}}`);
    if (this.#slow === "") void this.#askSlow();
    this.#tell(client, new Map());
  }

  has(client: Subscriber): boolean {
    return this.#told.has(client);
  }

  delete(client: Subscriber): void {
    this.#told.delete(client);
  }

  /** Call once a second. */
  tick(): void {
    if (this.#ticks++ % DASHBOARD_SLOW_LOG_TICKS === 0) void this.#askSlow();
    // Most clients need the same samples, so they are encoded once.
    const columns = new Map<number, Part>();
    for (const client of this.#told.keys()) this.#tell(client, columns);
  }

  /** Skips a client that lags behind. It gets the samples later. */
  #tell(client: Subscriber, written: Map<number, Part>): void {
    const told = this.#told.get(client)!;
    if (client.waitingBytes >= HTTP_SOCKET_STATS_BEHIND_BYTES) return;
    if (client.feedDenial !== null) return;
    let parts = written.get(told.afterMs);
    if (parts === undefined) {
      const samples = this.#feed.samplesAfter(told.afterMs);
      const text = `"samples":${sampleColumns(samples)},"now":${
        this.#feed.now(Date.now(), this.#notReadyReason())
      }`;
      parts = {
        afterMs: samples.at(-1)?.atMs ?? told.afterMs,
        parameters: this.#feed.parameters(),
        slow: this.#slow,
        isAll: samples.length < DASHBOARD_SAMPLES_PER_MESSAGE,
        text,
      };
      written.set(told.afterMs, parts);
    }
    const mayRun = (command: string) => commandDenial(client.session, command) === null;
    const parameters = mayRun("config|get") ? parts.parameters : NO_PARAMETERS;
    const slow = mayRun("slowlog|get") ? parts.slow : NO_SLOW_LOG;
    const news = [parts.text];
    if (parameters !== told.parameters) news.push(`"parameters":${parameters}`);
    if (slow !== told.slow) news.push(`"slow":${slow}`);
    told.afterMs = parts.afterMs;
    told.parameters = parameters;
    told.slow = slow;
    client.send(`{"dashboard":{${news.join(",")}}}`);
    // The history is sent in pieces, between which other clients are served.
    if (!parts.isAll) setTimeout(() => this.#told.has(client) && this.#tell(client, new Map()), 0);
  }

  async #askSlow(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    try {
      this.#slow = await this.#feed.slowCommands();
    } catch {
      // A worker was too busy to answer. The next tick tries again.
    } finally {
      this.#isAsking = false;
    }
  }
}
