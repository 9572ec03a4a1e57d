// One worker's WebSocket clients: the upgrade, timeouts, and the stats and dashboard feeds.
import { fromWallMs } from "../../../clock.ts";
import {
  HTTP_SOCKET_IDLE_SECONDS,
  HTTP_SOCKET_STATS_BEHIND_BYTES,
  HTTP_SOCKET_STATS_MS,
} from "../../../limits.ts";
import { COUNTER } from "../../../telemetry/metrics.ts";
import { DashboardFeed } from "../../../dashboard/dashboard_feed.ts";
import { DashboardSubscribers } from "../../../dashboard/dashboard_subscribers.ts";
import { READ_NO_WAIT } from "../../../session.ts";
import { HttpSession } from "../http_session.ts";
import type { HttpTools } from "../request_context.ts";
import { problem } from "../problem.ts";
import { hostOf } from "../client_checks.ts";
import { headerOf } from "../../../runtime/request_parts.ts";
import {
  CLOSE_GOING_AWAY,
  CLOSE_NORMAL,
  type Feed,
  SocketClient,
  type SocketTotals,
} from "./socket_client.ts";
import { findConnection } from "../../../runtime/received_bytes.ts";
import { UnfinishedMessages } from "./unfinished_messages.ts";

/** The WebSocket protocol version of RFC 6455. */
const SOCKET_VERSION = "13";
/**
 * The texts of long replies reach the old generation, and are reported in steps of this size. A
 * collection after each 14 MB took a third of the CPU time of VECGET.
 */
const GARBAGE_STEP_BYTES = 24 * 2 ** 20;

export class SocketClients {
  readonly #tools: HttpTools;
  readonly #log: (text: string) => void;
  readonly #clients = new Set<SocketClient>();
  readonly #subscribers = new Set<SocketClient>();
  readonly #dashboards: DashboardSubscribers;
  readonly #unfinished: UnfinishedMessages<SocketClient>;
  readonly #totals: SocketTotals;
  #garbageBytes: number = 0;
  #statsTimer: ReturnType<typeof setInterval> | undefined;

  constructor(tools: HttpTools, log: (text: string) => void) {
    this.#tools = tools;
    this.#log = log;
    const { settings, config } = tools.services;
    this.#totals = {
      input: { bytes: 0, deferredBytesMax: () => settings.memoryPlan(config).requestBudgetBytes },
      backlog: { bytes: 0 },
    };
    const feed = new DashboardFeed(tools.services, tools.engine.store);
    this.#dashboards = new DashboardSubscribers(feed, () => tools.notReadyReason());
    this.#unfinished = new UnfinishedMessages(
      () => settings.clientStateBytesMax(config.workerCount),
      (client, bytes) => client.dropUnfinished(bytes),
    );
  }

  /** Answers an upgrade. A client without credentials may send AUTH. */
  upgrade(
    request: Request,
    userName: string | null,
    remote: Deno.Addr,
    database: number,
  ): Response {
    const tools = this.#tools, { counters, services: { settings, sessions, config } } = tools;
    const address = addressOf(remote);
    if (headerOf(request, "sec-websocket-version") !== SOCKET_VERSION) {
      return problem("upgrade-required", `only WebSocket version ${SOCKET_VERSION} is supported`, {
        upgrade: "websocket",
        "sec-websocket-version": SOCKET_VERSION,
      });
    }
    counters[COUNTER.connectionsAccepted]++;
    if (!settings.connectClient()) {
      counters[COUNTER.connectionsRejected]++;
      return problem("unavailable", "max number of clients reached");
    }
    const local = hostOf(request.url), nowMs = fromWallMs(Date.now());
    // Everything that can fail precedes the upgrade, because any response but 101 after it ends the
    // runtime's server.
    let upgraded: Deno.WebSocketUpgrade;
    try {
      upgraded = Deno.upgradeWebSocket(request, { idleTimeout: HTTP_SOCKET_IDLE_SECONDS });
    } catch (error) {
      settings.disconnectClient();
      return problem("upgrade-required", (error as Error).message, { upgrade: "websocket" });
    }
    counters[COUNTER.connectionsNow]++;
    const session = new HttpSession(
      settings,
      READ_NO_WAIT,
      userName !== null,
      address,
      local,
      nowMs,
    );
    session.select(database);
    if (userName !== null) session.user = userName;
    session.permissions = tools.services.users.permissionsOf(session.user);
    const client = new SocketClient(tools, this.#totals, upgraded.socket, session, {
      onMessage: (text) => this.#unfinished.noteDelivered(client, text),
      onSubscribed: (...request) => this.#subscribe(client, ...request),
      onLongReply: (bytes) => this.#noteGarbage(bytes),
      onOverrun: () => this.#dropClientsOverShare(),
      onDropped: (reason) => this.#log(`WebSocket client ${address} dropped: ${reason}`),
      onClosed: () => {
        if (!this.#clients.delete(client)) return;
        this.#unfinished.delete(client);
        this.#subscribe(client, "stats", false, 0);
        this.#subscribe(client, "dashboard", false, 0);
        sessions.delete(session.id);
        tools.runner.forget(session);
        settings.disconnectClient();
        counters[COUNTER.connectionsNow]--;
      },
    });
    this.#clients.add(client);
    client.fd = "hostname" in remote
      ? findConnection(remote, [config.httpPort, config.httpsPort])
      : -1;
    if (client.fd >= 0) this.#unfinished.add(client, client.fd);
    sessions.set(session.id, session);
    return upgraded.response;
  }

  #noteGarbage(bytes: number): void {
    this.#garbageBytes += bytes;
    if (this.#garbageBytes < GARBAGE_STEP_BYTES) return;
    this.#tools.downloads.budget.onSent(this.#garbageBytes);
    this.#garbageBytes = 0;
  }

  /**
   * If the worker's unread replies exceed their limit, drops the clients that have more than an
   * equal share. Up to the higher limit, those that are reading their replies stay.
   */
  #dropClientsOverShare(): void {
    const { counters, services: { settings, config } } = this.#tools;
    const { repliesBytesMax: bytesMax, repliesPauseBytes } = settings.memoryPlan(config);
    let bytes = counters[COUNTER.outputBytesNow];
    for (const client of this.#clients) {
      client.measureBacklog();
      bytes += client.waitingBytes;
    }
    if (bytes <= bytesMax) return;
    const share = bytesMax / this.#clients.size;
    for (const client of this.#clients) {
      if (client.waitingBytes <= share) continue;
      if (bytes > repliesPauseBytes || client.session.isListening || !client.isReading) {
        client.dropUnread();
      }
    }
  }

  /** Closes lost connections, and clients without subscriptions that exceed `--idle-timeout`. */
  sweep(nowMs: number, idleTimeoutMs: number): void {
    this.#dropClientsOverShare();
    for (const client of this.#clients) {
      client.sweep();
      if (idleTimeoutMs === 0 || client.session.isClosing) continue;
      if (this.#subscribers.has(client) || this.#dashboards.has(client)) continue;
      if (client.session.isListening || client.session.isWaiting || client.isDeferred) continue;
      if (nowMs - client.session.lastCommandAtMs < idleTimeoutMs) continue;
      this.#tools.counters[COUNTER.connectionsDroppedIdle]++;
      client.close(CLOSE_NORMAL, "idle");
    }
  }

  stop(): void {
    clearInterval(this.#statsTimer);
    for (const client of this.#clients) {
      client.close(CLOSE_GOING_AWAY, "the server is shutting down");
    }
  }

  #subscribe(
    client: SocketClient,
    feed: Feed,
    isOn: boolean,
    after: number,
    dayFrom?: number,
  ): void {
    const isFirst = isOn && feed === "stats" && this.#subscribers.size === 0;
    if (feed === "dashboard") {
      if (isOn) this.#dashboards.add(client, after, dayFrom);
      else this.#dashboards.delete(client);
    } else if (isOn) this.#subscribers.add(client);
    else this.#subscribers.delete(client);
    if (this.#subscribers.size + this.#dashboards.size === 0) {
      clearInterval(this.#statsTimer);
      this.#statsTimer = undefined;
    } else this.#statsTimer ??= setInterval(() => this.#tick(), HTTP_SOCKET_STATS_MS);
    if (isFirst) void this.#sendStats();
  }

  #tick(): void {
    for (const client of this.#clients) {
      const stats = this.#subscribers.has(client) ? client.statsDenial : null;
      const dashboard = this.#dashboards.has(client) ? client.feedDenial : null;
      const denial = stats ?? dashboard;
      if (denial === null) continue;
      if (stats !== null) this.#subscribe(client, "stats", false, 0);
      if (dashboard !== null) this.#subscribe(client, "dashboard", false, 0);
      client.send(JSON.stringify({ error: denial }));
    }
    if (this.#subscribers.size > 0) void this.#sendStats();
    if (this.#dashboards.size > 0) this.#dashboards.tick();
  }

  /** Runs STATS once and sends the result to all subscribers, except those that lag behind. */
  async #sendStats(): Promise<void> {
    const { runner, writers, services } = this.#tools, writer = writers.takeValues();
    // This session is exempt from ACL rules, because each subscriber's permission is checked below.
    const session = new HttpSession(services.settings, READ_NO_WAIT, true, "http", "", 0);
    session.permissionsVersion = Infinity;
    try {
      await runner.run(session, [["STATS"]], writer);
    } catch {
      return; // The WAL has failed meanwhile. The next tick tries again.
    }
    const [value] = writer.take();
    writers.releaseValues(writer);
    if (!(value instanceof Uint8Array)) return; // still loading
    const text = `{"stats":${new TextDecoder().decode(value)}}`;
    for (const client of this.#subscribers) {
      const isBehind = client.waitingBytes >= HTTP_SOCKET_STATS_BEHIND_BYTES;
      if (!isBehind && client.statsDenial === null) client.send(text);
    }
  }
}

/** Formats an address for CLIENT LIST. */
function addressOf(address: Deno.Addr): string {
  if (!("hostname" in address)) return "";
  const { hostname, port } = address;
  return hostname.includes(":") ? `[${hostname}]:${port}` : `${hostname}:${port}`;
}
