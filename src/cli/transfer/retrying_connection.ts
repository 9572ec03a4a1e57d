// A connection for import and export that reconnects after a failure and resumes where it stopped.
import {
  Connection,
  ConnectionError,
  type Endpoint,
  ErrorReply,
  type RawReply,
  type Reply,
} from "../client/connection.ts";
import { ERROR } from "../client/reply_reader.ts";
import { CommandBatch } from "./command_batch.ts";
import { addCommand } from "./import_commands.ts";
import type { Words } from "./log_reader.ts";
import { sleep } from "../../runtime/sleep.ts";

const RETRY_MS = 500;
const RETRIES_MAX = 60;

export interface RetryingEndpoint extends Endpoint {
  /** The delay between two attempts. */
  readonly retryMs?: number;
  /** A command to send on each new connection, after the login. */
  readonly setup?: readonly string[];
}

export class RetryingConnection extends Connection {
  /** When the batch whose replies are being read was sent. */
  sentAtMs = 0;
  readonly #endpoint: RetryingEndpoint;
  #database = 0;
  #batch: CommandBatch | null = null;

  constructor(endpoint: RetryingEndpoint) {
    super(endpoint);
    this.#endpoint = endpoint;
  }

  override async open(): Promise<void> {
    if (this.isOpen) return;
    this.#database = 0;
    await super.open();
    if (this.#endpoint.setup !== undefined) await this.request(this.#endpoint.setup);
  }

  /** Runs `work` on an open connection, and again on a new one if this connection fails. */
  async withRetries<Result>(work: () => Promise<Result>): Promise<Result> {
    for (let retries = 0;; retries++) {
      try {
        await this.open();
        return await work();
      } catch (error) {
        this.disconnect();
        const isThisConnection = error instanceof ConnectionError && error.connection === this;
        if (!isThisConnection || this.isClosed || retries === RETRIES_MAX) throw error;
        await sleep(this.#endpoint.retryMs ?? RETRY_MS);
      }
    }
  }

  /**
   * Sends a batch to a database and calls `onReply` for each reply, which is then in `replies`.
   * After a failure it resumes with the first entry that was not answered completely.
   */
  async send(
    batch: CommandBatch,
    database: number,
    commandsPerEntry: number,
    onReply: (entry: number, command: number) => void | Promise<void>,
  ): Promise<void> {
    const { replies } = this;
    let entry = 0;
    if (batch.count === 0) return;
    await this.withRetries(async () => {
      if (entry === batch.count) return;
      await this.select(database);
      this.sentAtMs = Date.now();
      const sent = this.write(batch.from(entry));
      // If the write fails, the read fails too, and the read is awaited first.
      sent.catch(() => {});
      for (; entry < batch.count; entry++) {
        for (let command = 0; command < commandsPerEntry; command++) {
          if (!replies.next()) await this.readPart();
          if (replies.kind === ERROR) this.#checkServerState(replies.text());
          const handled = onReply(entry, command);
          if (handled !== undefined) await handled;
        }
      }
      await sent;
    });
  }

  /** Sends a command with retries. Returns an error reply instead of throwing it. */
  query(command: readonly string[], database = 0): Promise<Reply | ErrorReply> {
    return this.withRetries(() =>
      this.select(database).then(() => this.ask(command)).catch((error) => {
        if (!(error instanceof ErrorReply)) throw error;
        this.#checkServerState(error.reason);
        return error;
      })
    );
  }

  /** Like `query()`, for binary strings. Returns the last command's reply, or the first error. */
  queryBytes(commands: readonly Words[], database: number): Promise<RawReply | ErrorReply> {
    const batch = this.#batch ??= new CommandBatch();
    batch.clear();
    return this.queryBatch(commands.reduce(addCommand, batch), database);
  }

  /** Like `queryBytes()`, for a batch with one command per entry. */
  queryBatch(
    batch: CommandBatch,
    database: number,
    into?: Uint8Array,
  ): Promise<RawReply | ErrorReply> {
    return this.withRetries(async () => {
      await this.select(database);
      await this.write(batch.from(0));
      const errors: string[] = [],
        replies = await this.readRaw(batch.count, (text) => errors.push(text), into);
      if (errors.length === 0) return replies.at(-1)!;
      this.#checkServerState(errors[0]);
      return new ErrorReply(this.name, "a read", errors[0]);
    });
  }

  async select(database: number): Promise<void> {
    if (this.#database !== database) await this.request(["SELECT", String(database)]);
    this.#database = database;
  }

  override async request(command: readonly string[]): Promise<void> {
    try {
      await super.request(command);
    } catch (error) {
      if (error instanceof ErrorReply) this.#checkServerState(error.reason);
      throw error;
    }
  }

  /** Throws for errors that apply to every command. A server that is loading is retried. */
  #checkServerState(reason: string): void {
    if (reason.startsWith("LOADING")) throw new ConnectionError(this, `${this.name}: ${reason}`);
    if (reason.startsWith("NOAUTH")) throw new ErrorReply(this.name, "the request", reason);
  }
}
