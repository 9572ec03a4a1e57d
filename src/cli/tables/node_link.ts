// One connection to a node that holds rows of a table.
import { sleep } from "../../runtime/sleep.ts";
import { type Endpoint, ErrorReply, type RawReply } from "../client/connection.ts";
import { ERROR } from "../client/reply_reader.ts";
import {
  IS_REDIRECTED,
  REDIRECT_RETRIES_MAX,
  REDIRECT_RETRY_MS,
} from "../transfer/cluster_target.ts";
import { batchWord, CommandBatch } from "../transfer/command_batch.ts";
import { addCommand } from "../transfer/import_commands.ts";
import type { Words } from "../transfer/log_reader.ts";
import { RetryingConnection } from "../transfer/retrying_connection.ts";
import type { Cells } from "./cells.ts";
import type { RowBatch } from "./row_batch.ts";

/** With this delay between attempts, a lost connection is given up after a few seconds. */
const RECONNECT_MS = 50;
const encoder = new TextEncoder();

/** The values of some fields of a hash. An absent field is null. */
export type StoredRow = (Uint8Array | null)[];

export class NodeLink implements Disposable {
  readonly connection: RetryingConnection;
  readonly #commands = new CommandBatch();

  constructor(node: Endpoint, readonly database: number) {
    this.connection = new RetryingConnection({ ...node, retryMs: RECONNECT_MS });
  }

  /** Writes the batch's columns as the fields `names`. `options` are the words before FIELDS. */
  async writeRows(
    { keys, columns }: RowBatch,
    names: readonly string[],
    options: readonly string[],
  ): Promise<void> {
    const fields = columns.flatMap((cells, i) => [names[i], cells.format, cells.encoded]);
    await this.#askForKeys("HSETROWS", keys, [...options, "FIELDS", `${names.length}`, ...fields]);
  }

  /** Returns each row's values of the fields `names`. */
  async readRows({ keys }: RowBatch, names: readonly string[]): Promise<StoredRow[]> {
    const reply = await this.#askForKeys("HROWS", keys, ["FIELDS", `${names.length}`, ...names]);
    return Array.from(
      { length: keys.count },
      (_, row) => (reply as StoredRow).slice(row * names.length, (row + 1) * names.length),
    );
  }

  /** Returns the number of each row's fields. A key of another type has none. */
  async countFields(batch: RowBatch): Promise<number[]> {
    const { name, replies } = this.connection;
    const counts: number[] = [];
    await this.askEach("HLEN", batch, (row) => {
      const error = replies.kind === ERROR ? replies.text() : null;
      if (error?.startsWith("WRONGTYPE") === false) throw new ErrorReply(name, "HLEN", error);
      counts[row] = error === null ? replies.number : 0;
    });
    return counts;
  }

  /** Sends a command that is safe to repeat. Throws an ErrorReply. */
  ask(command: readonly string[]): Promise<RawReply> {
    this.#commands.clear();
    addCommand(this.#commands, command);
    return this.#send(command[0]);
  }

  /** Sends the command `name` for each key. `onReply` finds each reply in `connection.replies`. */
  askEach(name: string, { keys }: RowBatch, onReply: (row: number) => void): Promise<void> {
    const commands = this.#commands;
    commands.clear();
    for (let row = 0; row < keys.count; row++) addCommand(commands, [name, keys.bytesOf(row)]);
    return this.connection.send(commands, this.database, 1, onReply);
  }

  [Symbol.dispose](): void {
    this.connection.close();
  }

  /** Sends `name numkeys key ...` and then `rest`, without an object for each key. */
  #askForKeys(name: string, keys: Cells, rest: Words): Promise<RawReply> {
    const commands = this.#commands;
    commands.clear();
    commands.entry(batchWord(name), 2 + keys.count + rest.length);
    commands.integer(keys.count);
    for (let row = 0; row < keys.count; row++) {
      commands.bulk(keys.bytes, keys.startOf(row), keys.endOf(row));
    }
    for (const word of rest) {
      const bytes = typeof word === "string" ? encoder.encode(word) : word;
      commands.bulk(bytes, 0, bytes.length);
    }
    return this.#send(name);
  }

  /** Any node takes these commands, so a refusal during a failover only needs a delay. */
  async #send(name: string): Promise<RawReply> {
    for (let retries = 0;; retries++) {
      const reply = await this.connection.queryBatch(this.#commands, this.database);
      if (!(reply instanceof ErrorReply)) return reply;
      if (!IS_REDIRECTED.test(reply.reason) || retries === REDIRECT_RETRIES_MAX) {
        throw new ErrorReply(this.connection.name, name, reply.reason);
      }
      await sleep(REDIRECT_RETRY_MS);
    }
  }
}
