// A client for the chaos test: finds each key's primary, and reports what is known of each
// command's outcome.
import { slotOf } from "../../src/bytes/slots.ts";
import {
  Connection,
  ErrorReply,
  type Reply,
  withTimeout,
} from "../../src/cli/client/connection.ts";
import { openTcp } from "../../src/cli/client/socket.ts";

const RETRY_MS = 20;
const CONNECT_MS = 1000;
/** Errors with which a node rejects a command before running it. */
const IS_REFUSED = /^(?:MOVED|READONLY|LOADING|CLUSTERDOWN|MISCONF|EXECABORT) /;

/** The command did not run. */
export const REFUSED = Symbol("refused");
/** The connection was lost, so the command may or may not have run. */
export const UNKNOWN = Symbol("unknown");
/** `value` is the last reply. */
export type Outcome = { readonly value: Reply } | typeof REFUSED | typeof UNKNOWN;

export const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

export function connectionTo(port: number): Connection {
  const open = () => openTcp({ hostname: "127.0.0.1", port });
  return new Connection({ name: `port ${port}`, login: null, open });
}

/** Returns null if the node is down, paused or a replica. */
export async function connectToPrimary(port: number): Promise<Connection | null> {
  const connection = connectionTo(port);
  const role = await withTimeout(connection, CONNECT_MS, async () => {
    await connection.open();
    return (await connection.ask(["ROLE"]) as readonly Reply[])[0];
  }).catch(() => null);
  if (role === "master") return connection;
  connection.close();
  return null;
}

export class ChaosClient {
  /** By port. A primary that steps down closes its connections. */
  readonly #connections = new Map<number, Connection>();
  /** The port to try for each slot. */
  readonly #owners = new Map<number, number>();

  /** A command without a reply after `timeoutMs` has an unknown outcome. */
  constructor(readonly ports: readonly number[], readonly timeoutMs: number) {}

  /** The port that served the key last. */
  portOf(key: string): number {
    return this.#owners.get(slotOfKey(key)) ?? this.ports[0]!;
  }

  /** Sends the commands as a pipeline to the primary of the key's slot. */
  async ask(key: string, ...commands: string[][]): Promise<Outcome> {
    const port = this.portOf(key), { ports } = this;
    const tryNext = async (next = ports[(ports.indexOf(port) + 1) % ports.length]!) => {
      this.#connections.get(port)?.close();
      this.#connections.delete(port);
      this.#owners.set(slotOfKey(key), next);
      await pause(RETRY_MS);
    };
    const connection = this.#connections.get(port) ?? await connectToPrimary(port);
    if (connection === null) return tryNext().then(() => REFUSED);
    this.#connections.set(port, connection);
    try {
      return {
        value: await withTimeout(connection, this.timeoutMs, () => connection.pipeline(commands)),
      };
    } catch (error) {
      if (!(error instanceof ErrorReply)) return tryNext().then(() => UNKNOWN);
      if (!IS_REFUSED.test(error.reason)) throw error;
      const moved = /^MOVED \d+ .*:(\d+)$/.exec(error.reason)?.[1];
      await tryNext(moved === undefined ? undefined : Number(moved));
      return REFUSED;
    }
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close();
    this.#connections.clear();
  }
}

export function slotOfKey(key: string): number {
  return slotOf(new TextEncoder().encode(key));
}
