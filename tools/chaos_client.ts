// A client for the chaos test: finds the primary, and reports what is known of each command's outcome.
import { Connection, ErrorReply, type Reply, withTimeout } from "../src/cli/client/connection.ts";
import { openTcp } from "../src/cli/client/socket.ts";

const RETRY_MS = 20;
const CONNECT_MS = 1000;
/** Errors with which a node rejects a command before running it. */
const IS_REFUSED = /^(?:MOVED|READONLY|LOADING|CLUSTERDOWN|MISCONF) /;

/** The command did not run. */
export const REFUSED = Symbol("refused");
/** The connection was lost, so the command may or may not have run. */
export const UNKNOWN = Symbol("unknown");
/** `value` is the last reply. */
export type Outcome = { readonly value: Reply } | typeof REFUSED | typeof UNKNOWN;

export class ChaosClient {
  #connection: Connection | null = null;
  #next = 0;

  /** A command without a reply after `timeoutMs` has an unknown outcome. */
  constructor(readonly ports: readonly number[], readonly timeoutMs: number) {}

  /** Sends the commands as a pipeline. */
  async ask(...commands: string[][]): Promise<Outcome> {
    const connection = this.#connection ??= await this.#findPrimary();
    if (connection === null) return REFUSED;
    try {
      return {
        value: await withTimeout(connection, this.timeoutMs, () => connection.pipeline(commands)),
      };
    } catch (error) {
      this.close();
      if (!(error instanceof ErrorReply)) return UNKNOWN;
      if (IS_REFUSED.test(error.reason)) return REFUSED;
      throw error;
    }
  }

  close(): void {
    this.#connection?.close();
    this.#connection = null;
  }

  /** Tries the next node. */
  async #findPrimary(): Promise<Connection | null> {
    const port = this.ports[this.#next++ % this.ports.length]!;
    const open = () => openTcp({ hostname: "127.0.0.1", port });
    const connection = new Connection({ name: `port ${port}`, login: null, open });
    try {
      const [role] = await withTimeout(connection, CONNECT_MS, async () => {
        await connection.open();
        return await connection.ask(["ROLE"]) as readonly Reply[];
      });
      if (role === "master") return connection;
    } catch {
      // The node is down, loading or paused.
    }
    connection.close();
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    return null;
  }
}
