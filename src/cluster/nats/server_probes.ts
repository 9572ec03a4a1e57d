// Probes of the NATS servers, which show through which of them a group's log works.
import type { StreamInfo } from "@nats-io/jetstream";
import type { Server } from "@nats-io/transport-node";
import { sleep } from "../../runtime/sleep.ts";
import { connectForProbe, moveConnection } from "./connection.ts";
import type { JetStream } from "./jetstream_api.ts";
import {
  SERVER_ANSWERS,
  SERVER_HAS_LOG,
  SERVER_SILENT,
  type Survey,
  type WatchedServers,
} from "./server_watchdog.ts";
import { hasQuorum } from "./stream_copies.ts";

const SURVEY_MS = 500;
/** The followers of an idle stream answer their leader once a second. */
const FOLLOWER_SILENT_MS_MAX = 1500;
/** A partition may have begun this long after the first failed request was sent. */
const IN_FLIGHT_MS = 250;

export class ServerProbes implements WatchedServers {
  readonly #jetStream: JetStream;
  readonly #stream: string;
  /** The servers that have not accepted their last probe yet. They get no second one. */
  readonly #dialing = new Set<string>();

  constructor(jetStream: JetStream, stream: string) {
    this.#jetStream = jetStream;
    this.#stream = stream;
  }

  async survey(silentMs: number): Promise<Survey> {
    const { connection } = this.#jetStream;
    const ownServer = connection.getServer();
    const { inMsgs } = connection.stats();
    const heardWithinMs = Math.min(FOLLOWER_SILENT_MS_MAX, silentMs - IN_FLIGHT_MS);
    const results = new Map<string, number>();
    // Without a connection, the client library is already trying all servers.
    for (const server of connection.info ? connection.getServers() : []) {
      this.#probe(server, heardWithinMs, results).catch(() => {});
    }
    await sleep(SURVEY_MS);
    const isHeard = connection.stats().inMsgs > inMsgs;
    // A server that refuses further connections is not silent.
    const own = results.get(ownServer) ?? (isHeard ? SERVER_ANSWERS : SERVER_SILENT);
    const best = Math.max(SERVER_SILENT, ...results.values());
    const other = results.keys().find((each) => each !== ownServer && results.get(each) === best);
    return { own, best, bestServer: other ?? ownServer };
  }

  moveTo(server: string | null): void {
    moveConnection(this.#jetStream.connection, server);
  }

  /** Uses a new connection for the node's own server too, because a backlog is no failure. */
  async #probe(
    server: Server,
    heardWithinMs: number,
    results: Map<string, number>,
  ): Promise<void> {
    const { connection, prefix } = this.#jetStream;
    const { listen } = server;
    if (this.#dialing.has(listen)) return;
    this.#dialing.add(listen);
    const probe = await connectForProbe(connection, server)
      .finally(() => this.#dialing.delete(listen));
    try {
      results.set(listen, SERVER_ANSWERS);
      const subject = `${prefix}.STREAM.INFO.${this.#stream}`;
      const reply = await probe.request(subject, "", { timeout: SURVEY_MS });
      const info = reply.json<StreamInfo | { error: unknown }>();
      if (!("error" in info) && hasQuorum(info, heardWithinMs)) {
        results.set(listen, SERVER_HAS_LOG);
      }
    } finally {
      await probe.close();
    }
  }
}
