// One connection to a node that holds rows of a table.
import { ConnectionError, type Endpoint, ErrorReply, type RawReply } from "../client/connection.ts";
import { ERROR } from "../client/reply_reader.ts";
import { batchWord, CommandBatch } from "../transfer/command_batch.ts";
import { addCommand } from "../transfer/import_commands.ts";
import type { Words } from "../transfer/log_reader.ts";
import { RetryingConnection } from "../transfer/retrying_connection.ts";
import { type Cells, VARYING } from "../parquet/cells.ts";
import type { RowBatch } from "./row_batch.ts";

/** With this delay between attempts, a lost connection is given up after a few seconds. */
const RECONNECT_MS = 50;
const encoder = new TextEncoder();

/** The values of some fields of a hash. An absent field is null. */
export type StoredRow = (Uint8Array | null)[];

/** It runs one call at a time. */
export class NodeLink {
  readonly connection: RetryingConnection;
  readonly #commands = new CommandBatch();
  #rejectCall: (error: Error) => void = () => {};

  /** `setup` is a command for each new connection. */
  constructor(readonly node: Endpoint, readonly database: number, setup: readonly string[] | null) {
    this.connection = new RetryingConnection({
      ...node,
      ...setup && { setup },
      retryMs: RECONNECT_MS,
    });
  }

  /** Writes the batch's columns as the fields `names`. `options` are the words before FIELDS. */
  async writeRows(
    { keys, columns }: RowBatch,
    names: readonly string[],
    options: readonly string[],
  ): Promise<void> {
    const fields = columns.flatMap(({ width, encoded }, i) => {
      const format = width === VARYING ? "BYTES" : `FP${8 * width}`;
      return [names[i], format, encoded];
    });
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
    const counts: number[] = [];
    await this.askEach("HLEN", batch, (row) => {
      counts[row] = this.#isWrongType("HLEN") ? 0 : this.connection.replies.number;
    });
    return counts;
  }

  /** Sends a command that is safe to repeat. Throws an ErrorReply. A reply of its length fills `into`. */
  ask(command: Words, into?: Uint8Array): Promise<RawReply> {
    this.#commands.clear();
    addCommand(this.#commands, command);
    return this.#send(command[0] as string, into);
  }

  /** Sends the command `name` for each key. `onReply` finds each reply in `connection.replies`. */
  askEach(name: string, { keys }: RowBatch, onReply: (row: number) => void): Promise<void> {
    const commands = this.#commands;
    commands.clear();
    for (let row = 0; row < keys.count; row++) addCommand(commands, [name, keys.bytesOf(row)]);
    return this.#untilClosed(() => this.connection.send(commands, this.database, 1, onReply));
  }

  /** Ends the running call too. Closing the socket would not end a write to a frozen node. */
  close(): void {
    const { connection } = this;
    connection.close();
    this.#rejectCall(new ConnectionError(connection, `${connection.name} is no longer a primary`));
  }

  /** Whether the current reply of `command` is WRONGTYPE. Throws any other error. */
  #isWrongType(command: string): boolean {
    const { name, replies } = this.connection;
    if (replies.kind !== ERROR) return false;
    if (replies.text().startsWith("WRONGTYPE")) return true;
    throw new ErrorReply(name, command, replies.text());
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

  async #send(name: string, into?: Uint8Array): Promise<RawReply> {
    const { connection, database } = this;
    const reply = await this.#untilClosed(() =>
      connection.queryBatch(this.#commands, database, into)
    );
    if (reply instanceof ErrorReply) throw new ErrorReply(connection.name, name, reply.reason);
    return reply;
  }

  #untilClosed<Result>(call: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#rejectCall = reject;
      if (this.connection.isClosed) this.close();
      else call().then(resolve, reject);
    });
  }
}
