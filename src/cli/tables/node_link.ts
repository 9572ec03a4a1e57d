// One connection to a node that holds rows of a table.
import { sleep } from "../../runtime/sleep.ts";
import { type Endpoint, ErrorReply, type RawReply } from "../client/connection.ts";
import {
  IS_REDIRECTED,
  REDIRECT_RETRIES_MAX,
  REDIRECT_RETRY_MS,
} from "../transfer/cluster_target.ts";
import { CommandBatch } from "../transfer/command_batch.ts";
import { addCommand } from "../transfer/import_commands.ts";
import type { Words } from "../transfer/log_reader.ts";
import { RetryingConnection } from "../transfer/retrying_connection.ts";
import type { RowBatch } from "./row_batch.ts";

/** With this delay between attempts, a lost connection is given up after a few seconds. */
const RECONNECT_MS = 50;

export class NodeLink implements Disposable {
  readonly connection: RetryingConnection;

  constructor(node: Endpoint, readonly database: number) {
    this.connection = new RetryingConnection({ ...node, retryMs: RECONNECT_MS });
  }

  /** Sends a command that is safe to repeat and that any node takes. Throws an ErrorReply. */
  async ask(command: Words): Promise<RawReply> {
    for (let retries = 0;; retries++) {
      const reply = await this.connection.queryBytes([command], this.database);
      if (!(reply instanceof ErrorReply)) return reply;
      if (!IS_REDIRECTED.test(reply.reason) || retries === REDIRECT_RETRIES_MAX) {
        throw new ErrorReply(this.connection.name, String(command[0]), reply.reason);
      }
      await sleep(REDIRECT_RETRY_MS);
    }
  }

  /** Sends the command `name` for each key. `onReply` finds each reply in `connection.replies`. */
  askEach(name: string, { keys }: RowBatch, onReply: (row: number) => void): Promise<void> {
    const commands = new CommandBatch();
    for (let row = 0; row < keys.count; row++) addCommand(commands, [name, keys.bytesOf(row)]);
    return this.connection.send(commands, this.database, 1, onReply);
  }

  [Symbol.dispose](): void {
    this.connection.close();
  }
}
