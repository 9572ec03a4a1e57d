// The tools' RESP2 connection to a server.
import { ERROR, INTEGER, LIST, ReplyReader } from "./reply_reader.ts";
import { type ClientSocket, encodeRequest, writeAll } from "./socket.ts";
import { pooledCopy } from "../../bytes/pooled_arrays.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";

/** A decoded reply. Strings are decoded as UTF-8. */
export type Reply = string | number | null | readonly Reply[];

/** A reply whose strings are not decoded. */
export type RawReply = Uint8Array | number | null | RawReply[];

/** A server, and how to log in to it. */
export interface Endpoint {
  /** The server's name in messages. */
  readonly name: string;
  /** The AUTH command; null if none is needed. */
  readonly login: readonly string[] | null;
  open(): Promise<ClientSocket>;
  /** Another node of the same cluster, with the same login and TLS options. */
  at?(host: string, port: number): Endpoint;
}

/** The server could not be reached, or the connection was lost. */
export class ConnectionError extends Error {
  constructor(readonly connection: Connection, message: string) {
    super(message);
  }
}

/** An error reply; `reason` is its text. */
export class ErrorReply extends Error {
  constructor(server: string, command: string, readonly reason: string) {
    super(`${server} rejected ${command}: ${reason}`);
  }
}

/** A connection to one server. All its errors have one-line messages that name the server. */
export class Connection implements Disposable {
  readonly name: string;
  /** Holds the reply part last read by `readPart()` or `request()`. */
  readonly replies: ReplyReader;
  readonly #endpoint: Endpoint;
  #socket: ClientSocket | null = null;
  #isClosed = false;

  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint;
    this.name = endpoint.name;
    this.replies = new ReplyReader(endpoint.name);
  }

  get isOpen(): boolean {
    return this.#socket !== null;
  }

  /** Whether `close()` was called. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Connects and logs in, unless it is connected. */
  async open(): Promise<void> {
    if (this.isOpen) return;
    const { name, login, open } = this.#endpoint;
    this.#socket = await open().catch((error: Error) => {
      throw new ConnectionError(this, `cannot reach ${name}: ${error.message.split("\n")[0]}`);
    });
    this.replies.clear();
    try {
      if (this.#isClosed) throw new ConnectionError(this, `the connection to ${name} was closed`);
      if (login !== null) await this.request(login);
    } catch (error) {
      this.disconnect();
      throw error;
    }
  }

  /** Drops the socket. `open()` may follow. */
  disconnect(): void {
    closeQuietly(this.#socket);
    this.#socket = null;
  }

  /** Closes the connection permanently. Pending operations fail. */
  close(): void {
    this.#isClosed = true;
    this.disconnect();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Hands over the logged-in socket, for load generation. */
  detach(): ClientSocket {
    const socket = this.#connected();
    this.#socket = null;
    return socket;
  }

  /** Sends a command and returns its reply. Throws an ErrorReply for an error. */
  ask(command: readonly string[]): Promise<Reply> {
    return this.pipeline([command]);
  }

  /** Sends the commands together and returns the last reply. Throws the first ErrorReply. */
  async pipeline(commands: readonly (readonly string[])[]): Promise<Reply> {
    await this.write(encodeRequest(...commands));
    const errors: ErrorReply[] = [];
    let reply: Reply = null;
    for (const [name] of commands) {
      reply = await this.#readReply((text) => errors.push(new ErrorReply(this.name, name, text)));
    }
    if (errors.length > 0) throw errors[0];
    return reply;
  }

  /** Sends a command and reads the first part of its reply. Throws an ErrorReply for an error. */
  async request(command: readonly string[]): Promise<void> {
    await this.write(encodeRequest(command));
    await this.readPart();
    if (this.replies.kind !== ERROR) return;
    throw new ErrorReply(this.name, command[0], this.replies.text());
  }

  /** Writes all of `bytes`, which must not change until the promise resolves. */
  async write(bytes: Uint8Array): Promise<void> {
    await writeAll(this.#connected(), bytes).catch((error: Error) => this.#fail(error));
  }

  /** Advances `replies` to the next part. */
  async readPart(): Promise<void> {
    while (!this.replies.next()) {
      const hasMore = await this.replies.more(this.#connected()).catch((error) =>
        this.#fail(error)
      );
      if (!hasMore) throw new ConnectionError(this, `${this.name} closed the connection`);
    }
  }

  /** Reads `count` replies without decoding their strings. One of the length of `into` is copied there. */
  protected async readRaw(
    count: number,
    onError: (text: string) => void,
    into?: Uint8Array,
  ): Promise<RawReply[]> {
    const { replies } = this, list: RawReply[] = [];
    while (list.length < count) {
      if (!replies.next()) await this.readPart();
      const { kind, number, bytes, start, end } = replies;
      if (kind === ERROR) onError(replies.text());
      if (replies.isNull) list.push(null);
      else if (kind === LIST) list.push(await this.readRaw(number, onError));
      else if (kind === INTEGER) list.push(number);
      else if (end - start === into?.length) {
        into.set(bytes.subarray(start, end));
        list.push(into);
      } else list.push(pooledCopy(bytes, start, end));
    }
    return list;
  }

  /** Reads a whole reply even if it holds errors, so that the connection stays usable. */
  async #readReply(onError: (text: string) => void): Promise<Reply> {
    await this.readPart();
    const { replies } = this, { kind, number } = replies;
    if (kind === INTEGER) return number;
    if (replies.isNull) return null;
    if (kind === ERROR) onError(replies.text());
    if (kind !== LIST) return replies.text();
    const list: Reply[] = [];
    while (list.length < number) list.push(await this.#readReply(onError));
    return list;
  }

  #connected(): ClientSocket {
    if (this.#socket === null) throw new ConnectionError(this, `not connected to ${this.name}`);
    return this.#socket;
  }

  #fail(error: Error): never {
    throw new ConnectionError(this, `${this.name}: ${error.message}`);
  }
}

/** Sends one command on a new connection. The time limit, if any, includes connecting. */
export async function askOnce(
  endpoint: Endpoint,
  command: readonly string[],
  timeoutMs?: number,
): Promise<Reply> {
  using connection = new Connection(endpoint);
  const ask = () => connection.open().then(() => connection.ask(command));
  return await (timeoutMs === undefined ? ask() : withTimeout(connection, timeoutMs, ask));
}

/** Runs `work`, and closes the connection and throws if it takes longer than `timeoutMs`. */
export async function withTimeout<Result>(
  connection: Connection,
  timeoutMs: number,
  work: () => Promise<Result>,
): Promise<Result> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => {
    const message = `${connection.name} did not answer within ${timeoutMs} ms`;
    reject(new ConnectionError(connection, message));
    connection.close();
  }, timeoutMs);
  try {
    return await Promise.race([work(), late]);
  } finally {
    clearTimeout(timer);
  }
}
