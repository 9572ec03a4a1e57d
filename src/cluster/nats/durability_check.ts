// Checks whether NATS keeps acknowledged writes through the loss of a machine.
//
// That needs servers of version 2.12 or later, three current copies, and `sync_interval: always`.
// NATS shows the last only to its system account, so it is not checked.
import type { NatsConnection } from "@nats-io/transport-node";
import { counted } from "../../config/counted.ts";
import type { Durability } from "../../process/shared_cluster_state.ts";
import { sleep } from "../../runtime/sleep.ts";
import { REPLICAS } from "./managed_stream.ts";
import type { Copies } from "./stream_copies.ts";

/** In earlier versions, a server that has lost its disk can help to elect an outdated leader. */
const SAFE_VERSION = "2.12.0";
/** Earlier versions can lose whole streams in a crash. */
const USABLE_VERSION = "2.10.23";
/** Earlier versions can crash in the secure delete, which overwrites the key of a table's file. */
const SECURE_DELETE_VERSION = "2.14.7";
/** Every server answers this for any account, and names its version in the reply. */
const PING_SERVERS = "$SYS.REQ.ACCOUNT.PING.CONNZ";
const PING_MS = 1000;
const CHECK_MS = 10_000;
/** A missing copy is reported only if it is still missing after this long. */
const CONFIRM_MS = 2000;

export interface DurabilityOptions {
  readonly connection: NatsConnection;
  /** Returns the lowest numbers of copies among the group's streams. Throws on failure. */
  copies(): Promise<Copies>;
  serverLog(level: "info" | "warning", text: string): void;
}

export class DurabilityCheck {
  result: Durability;
  readonly #options: DurabilityOptions;
  /** False if the account's permissions forbid the ping. */
  #mayPing = true;
  #configured: number;
  #hadLeaders = true;

  /** Starts with the connected server and the configured number of copies, and logs the result. */
  constructor(options: DurabilityOptions, configured: number) {
    const copies = { configured, current: configured };
    this.#options = options;
    this.#configured = configured;
    this.result = assessDurability([options.connection.info?.version ?? ""], copies);
    this.#report();
    this.#warnOfCrash();
  }

  /** Asks all servers now, and again periodically. */
  start(): void {
    void this.refresh();
    const timer = setInterval(() => void this.refresh(), CHECK_MS);
    void this.#options.connection.closed().then(() => clearInterval(timer));
  }

  async refresh(): Promise<void> {
    const before = this.result;
    let copies = await this.#askCopies();
    if (copies.current < before.copies) {
      await sleep(CONFIRM_MS);
      copies = await this.#askCopies();
    }
    // The streams cannot be queried during an election, which ends before the next check.
    const mayBeElecting = copies.current === 0 && this.#hadLeaders;
    this.#hadLeaders = copies.current > 0;
    if (mayBeElecting) return;
    this.#configured = copies.configured;
    const versions = await this.#askVersions();
    this.result = assessDurability(versions.length > 0 ? versions : [before.natsVersion], copies);
    if (`${this.result.risks}` !== `${before.risks}`) this.#report();
    if (this.result.natsVersion !== before.natsVersion) this.#warnOfCrash();
  }

  #askCopies(): Promise<Copies> {
    return this.#options.copies().catch(() => ({ configured: this.#configured, current: 0 }));
  }

  async #askVersions(): Promise<string[]> {
    const { connection } = this.#options, { info } = connection;
    const versions = info === undefined ? [] : [info.version];
    if (!info?.cluster || !this.#mayPing) return versions;
    try {
      const options = { strategy: "timer", maxWait: PING_MS } as const;
      for await (
        const reply of await connection.requestMany(PING_SERVERS, '{"limit":1}', options)
      ) {
        const version = reply.json<{ server?: { ver?: string } }>().server?.ver;
        if (version !== undefined) versions.push(version);
      }
    } catch (error) {
      this.#mayPing = !/permission/i.test(String(error));
    }
    return versions;
  }

  #warnOfCrash(): void {
    const { natsVersion } = this.result;
    if (versionNumber(natsVersion) >= versionNumber(SECURE_DELETE_VERSION)) return;
    this.#options.serverLog(
      "warning",
      `NATS ${natsVersion} can crash when a table's version is deleted: with tables, use ` +
        `${SECURE_DELETE_VERSION} or later`,
    );
  }

  #report(): void {
    const { serverLog } = this.#options, { risks, natsVersion, copies } = this.result;
    if (risks.length > 0) {
      serverLog(
        "warning",
        `the loss of a machine can lose acknowledged writes: ${risks.join("; ")}`,
      );
    } else {
      serverLog(
        "info",
        `NATS ${natsVersion} keeps ${copies} copies: acknowledged writes survive the loss of a ` +
          "machine if every NATS server has sync_interval: always, which this node cannot check",
      );
    }
  }
}

export function assessDurability(
  versions: readonly string[],
  { configured, current }: Copies,
): Durability {
  const natsVersion = versions.reduce((a, b) => versionNumber(a) <= versionNumber(b) ? a : b),
    risks = [];
  if (versionNumber(natsVersion) < versionNumber(SAFE_VERSION)) {
    const crash = versionNumber(natsVersion) < versionNumber(USABLE_VERSION)
      ? " and can lose data in a crash"
      : "";
    risks.push(`NATS ${natsVersion} is older than 2.12${crash}`);
  }
  if (configured < REPLICAS) {
    risks.push(
      `JetStream keeps ${
        counted(configured, "copy", "copies")
      } until ${REPLICAS} NATS servers are available`,
    );
  }
  if (current === 0) risks.push("JetStream reports no current copy");
  else if (current < configured) {
    const verb = current === 1 ? "is" : "are";
    risks.push(`only ${current} of ${configured} copies in JetStream ${verb} current`);
  }
  return { natsVersion, copies: current, risks };
}

function versionNumber(version: string): number {
  const [major = 0, minor = 0, patch = 0] = version.split(/[.-]/).map((part) => Number(part) || 0);
  return major * 1e6 + minor * 1e3 + patch;
}
