// The replica's side of Redis's replication protocol.
//
//   PSYNC id offset   +CONTINUE [id], then the stream from that offset
//                     +FULLRESYNC id offset, then a snapshot, then the stream
//   snapshot          $length, or $EOF:mark if it is sent while it is written and ends with the mark
import { Connection, ConnectionError, type Endpoint, ErrorReply } from "../client/connection.ts";
import { type ClientSocket, encodeRequest, writeAll } from "../client/socket.ts";
import { Spool } from "./spool.ts";
import { WriteTimes } from "./write_times.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";

const READ_BYTES = 1 << 20;
const LINE_BYTES_MAX = 4096;
const MARK_BYTES = 40;
/**
 * The timeout of a silent link, Redis's `repl-timeout`. By default a primary sends something at
 * least every 10 s.
 */
const SILENCE_MS_MAX = 60_000;
export const IS_TEMPORARY =
  /^(?:LOADING|NOMASTERLINK|MASTERDOWN|BUSY|TRYAGAIN|CLUSTERDOWN|ERR max number)/;
/** Valkey sends its own RDB types only to a replica of a version that knows them. */
const VALKEY_VERSION = ["version", "9.1.0"];
const TICK_MS = 250;
const decoder = new TextDecoder();

/** A snapshot and the stream of changes that follows it. */
export class History implements Disposable {
  readonly snapshot = new Spool();
  readonly stream = new Spool();
  readonly times = new WriteTimes();
  /** The replication offset of the last byte in `stream`. */
  receivedOffset: number;

  /** `sourceMs` is a time on the primary's clock before it took the snapshot. */
  constructor(public id: string, readonly startOffset: number, readonly sourceMs: number) {
    this.receivedOffset = startOffset;
  }

  [Symbol.dispose](): void {
    this.snapshot[Symbol.dispose]();
    this.stream[Symbol.dispose]();
  }
}

/** One connection to a primary. Its methods throw a ConnectionError when it is lost. */
export class ReplicationLink implements Disposable {
  /** The bytes of the snapshot that have arrived. */
  snapshotBytes = 0;
  /** The history that this link has started, also while its snapshot is arriving. */
  created: History | null = null;
  readonly #connection: Connection;
  readonly #buffer = new Uint8Array(READ_BYTES);
  #socket: ClientSocket | null = null;
  #lastReadAtMs = performance.now();
  #isStreaming = false;
  #isAcknowledging = false;

  constructor(endpoint: Endpoint) {
    this.#connection = new Connection(endpoint);
  }

  /** Continues `history` if the primary can, and returns it. Otherwise receives a new snapshot. */
  async synchronize(history: History | null, sourceMs: number): Promise<History> {
    const connection = this.#connection;
    // If REPLCONF is rejected, the reply to PSYNC gives a better error.
    await this.offer(["capa", "eof", "capa", "psync2"]);
    await this.offer(VALKEY_VERSION);
    const from = history === null ? ["?", "-1"] : [history.id, `${history.receivedOffset + 1}`];
    await connection.write(encodeRequest(["PSYNC", ...from]));
    this.#socket = connection.detach();
    const line = await this.#readLine(), [status, id, offset] = line.split(" ");
    if (status === "+CONTINUE" && history !== null) {
      history.id = id ?? history.id;
      return history;
    }
    if (IS_TEMPORARY.test(line.slice(1))) this.#fail(line.slice(1));
    if (status !== "+FULLRESYNC" || !/^\d+$/.test(offset)) {
      throw new ErrorReply(connection.name, "PSYNC", line.slice(1).replace(/, with args.*/, ""));
    }
    const created = this.created = new History(id, Number(offset), sourceMs);
    try {
      await this.#receiveSnapshot(await this.#readLine(), created.snapshot);
    } catch (error) {
      created[Symbol.dispose]();
      throw error;
    }
    return created;
  }

  /** Sends options of REPLCONF. Returns false if the server rejects them. */
  async offer(options: readonly string[]): Promise<boolean> {
    await this.#connection.open();
    return await this.#connection.ask(["REPLCONF", ...options]).then(() => true, (error) => {
      if (error instanceof ErrorReply) return false;
      throw error;
    });
  }

  /**
   * Receives only a snapshot, as `redis-cli --rdb` does. The mark at its end is kept. Without
   * `takesSavedFile`, it returns false instead once the server has saved the file to its disk.
   */
  async receiveFile(into: Spool, onTick: () => void, takesSavedFile = true): Promise<boolean> {
    const connection = this.#connection;
    await this.offer(VALKEY_VERSION);
    // Without `capa eof`, even a diskless server would write the file to its own disk.
    await connection.ask(["REPLCONF", "capa", "eof", "rdb-only", "1"]);
    await connection.write(encodeRequest(["SYNC"]));
    this.#socket = connection.detach();
    const timer = setInterval(() => {
      this.#closeIfSilent();
      onTick();
    }, TICK_MS);
    try {
      const line = await this.#readLine();
      if (line.startsWith("-")) throw new ErrorReply(connection.name, "SYNC", line.slice(1));
      if (!takesSavedFile && /^\$\d/.test(line)) return false;
      await this.#receiveSnapshot(line, into);
      return true;
    } finally {
      clearInterval(timer);
    }
  }

  /** Appends to the history's stream until the connection ends. */
  async receive(history: History, onData: () => void): Promise<never> {
    this.#isStreaming = true;
    // A primary that has sent an EOF mark starts the stream at the first acknowledgment.
    this.acknowledge(0);
    for (;;) {
      const bytes = await this.#read(READ_BYTES);
      history.stream.write(bytes);
      history.receivedOffset += bytes.length;
      onData();
    }
  }

  /**
   * Reports the offset that the target has applied, which WAIT on the primary counts. Call it
   * regularly: it also closes a connection that has gone silent.
   */
  acknowledge(offset: number): void {
    this.#closeIfSilent();
    if (!this.#isStreaming || this.#isAcknowledging || this.#socket === null) return;
    this.#isAcknowledging = true;
    // FAILOVER promotes any replica whose offset equals the primary's, so stay one byte short, or at
    // 1, where no command ends. WAIT still succeeds, because it appends a GETACK to the stream.
    const reported = Math.max(1, offset - 1);
    // A failed write is detected by the next read.
    writeAll(this.#socket, encodeRequest(["REPLCONF", "ACK", String(reported)]))
      .then(() => this.#isAcknowledging = false, () => {});
  }

  [Symbol.dispose](): void {
    this.#connection.close();
    closeQuietly(this.#socket);
    this.#socket = null;
  }

  #closeIfSilent(): void {
    if (performance.now() - this.#lastReadAtMs > SILENCE_MS_MAX) this[Symbol.dispose]();
  }

  async #receiveSnapshot(line: string, into: Spool): Promise<void> {
    const [, mark, length] = /^\$(?:EOF:(.{40})|(\d+))$/.exec(line) ??
      this.#fail(`no snapshot was sent: ${line}`);
    const totalBytes = mark === undefined ? Number(length) : Infinity;
    for (let tail = ""; this.snapshotBytes < totalBytes && tail !== mark;) {
      const bytes = await this.#read(Math.min(READ_BYTES, totalBytes - this.snapshotBytes));
      into.write(bytes);
      this.snapshotBytes += bytes.length;
      tail = (tail + String.fromCharCode(...bytes.subarray(-MARK_BYTES))).slice(-MARK_BYTES);
    }
  }

  /** Skips the empty lines that a primary sends while it prepares a snapshot. */
  async #readLine(): Promise<string> {
    let line = "";
    while (!line.endsWith("\n") && line.length < LINE_BYTES_MAX) {
      line = (line + decoder.decode(await this.#read(1))).trimStart();
    }
    return line.trimEnd();
  }

  /** Reads up to `bytesMax` bytes. Returns a view that is valid until the next call. */
  async #read(bytesMax: number): Promise<Uint8Array> {
    const count = await this.#socket?.read(this.#buffer.subarray(0, bytesMax)).catch(() => null);
    if (!count) this.#fail("the replication link was closed");
    this.#lastReadAtMs = performance.now();
    return this.#buffer.subarray(0, count);
  }

  #fail(reason: string): never {
    throw new ConnectionError(this.#connection, `${this.#connection.name}: ${reason}`);
  }
}
