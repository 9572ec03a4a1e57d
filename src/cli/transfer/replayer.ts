// A connection that applies Redis's logged commands to the target, in order and at most once.
//
// The commands of a transaction are applied one by one, so readers of the target can see it half
// done. An unsupported command is skipped and reported, and its other keys, such as the destination
// of a RENAME, may then differ too. A lexical range over unequal scores, whose result Redis leaves
// undefined, may select other members here than it did in the source.
import { ARGUMENTS_MAX } from "../../limits.ts";
import { Connection, ConnectionError, type Endpoint, type RawReply } from "../client/connection.ts";
import { ERROR, LIST } from "../client/reply_reader.ts";
import { CommandBatch } from "./command_batch.ts";
import { addCommand } from "./import_commands.ts";
import { checkTargetError, NO_SUCH_DATABASE } from "./import_target.ts";
import { textOf, type Words } from "./log_reader.ts";
import { replayOf } from "./logged_commands.ts";
import { isLong, splitCommand } from "./long_commands.ts";
import { DATABASE_MAX } from "./server_source.ts";
import type { SkippedKeys } from "./skipped_keys.ts";
import { isCopyable, stringStoredBy } from "./table_selection.ts";

const SCAN_COUNT = "1000";
const NEEDS_NO_DATABASE = /^(?:FLUSHALL|SWAPDB|FUNCTION|SCRIPT|S?PUBLISH|CLIENT)$/;
const decoder = new TextDecoder();

export class Replayer extends Connection {
  /** Whether a command that creates a search index has been queued. */
  hasIndexes = false;
  #batch = new CommandBatch();
  #spare = new CommandBatch();
  /** For entries of the batch, by index, the errors that do not count as failures. */
  #ignoredErrors = new Map<number, RegExp>();
  #hasDatabase = true;

  /** `failed` collects the commands that the target rejects. */
  constructor(endpoint: Endpoint, readonly failed: SkippedKeys) {
    super(endpoint);
  }

  get isFull(): boolean {
    return this.#batch.isFull;
  }

  /** Queues a logged command. `name` is its first word, in upper case. */
  add(words: Words, name = textOf(words[0])): void {
    const replay = replayOf(name, words);
    if (replay === null) return;
    if (name === "SELECT") this.#hasDatabase = Number(textOf(words[1])) <= DATABASE_MAX;
    if (!this.#hasDatabase && !NEEDS_NO_DATABASE.test(name)) {
      if (name !== "SELECT") this.#skip(NO_SUCH_DATABASE, words);
      return;
    }
    const key = words[1];
    const read = (): Uint8Array | null => stringStoredBy(words);
    if (key instanceof Uint8Array && !isCopyable(key, read, 0, this.failed)) return;
    this.hasIndexes ||= replay.words[0] === "FT.CREATE" || name === "FT.CREATE";
    const pieces = isLong(words) ? splitCommand(name, words) : null;
    if (pieces !== null) pieces.reduce(addCommand, this.#batch);
    else if (words.length > ARGUMENTS_MAX) {
      this.#skip(`${name} has more than ${ARGUMENTS_MAX} arguments`, words);
    } else {
      if (replay.ignored !== undefined) this.#ignoredErrors.set(this.#batch.count, replay.ignored);
      addCommand(this.#batch, replay.words);
    }
  }

  /**
   * Applies the queued commands. More may be queued meanwhile, but only one call may be pending.
   * Throws if the target accepts no writes at all, or a command exceeds its request limit.
   */
  async flush(): Promise<void> {
    const batch = this.#batch, ignored = this.#ignoredErrors, { replies } = this;
    [this.#batch, this.#spare, this.#ignoredErrors] = [this.#spare, batch, new Map()];
    const sent = this.#send(batch);
    for (let entry = 0; entry < batch.count; entry++) {
      for (let parts = 1; parts > 0; parts--) {
        if (!replies.next()) await this.readPart();
        if (replies.kind === LIST) parts += Math.max(0, replies.number);
        if (replies.kind !== ERROR) continue;
        const reason = this.#checkError(replies.text());
        // The target closes the connection after this error.
        if (reason.startsWith("ERR Protocol error")) {
          const [[name]] = batch.commands(entry), key = JSON.stringify(batch.keyTextOf(entry));
          throw new Error(
            `the import is incomplete: ${this.name} rejected ${textOf(name)} ${key}: ${reason}`,
          );
        }
        if (!ignored.get(entry)?.test(reason)) this.failed.add(reason, batch.keyTextOf(entry));
      }
    }
    await sent;
    batch.clear();
  }

  /** Runs commands of the tool itself, and returns strings as bytes. Throws for an error reply. */
  async run(commands: readonly Words[]): Promise<RawReply[]> {
    const sent = this.#send(commands.reduce(addCommand, new CommandBatch()));
    const all = await this.readRaw(commands.length, (reason) => {
      throw new Error(`${this.name} replied: ${this.#checkError(reason)}`);
    });
    await sent;
    return all;
  }

  /** Yields the names that a command of the SCAN family returns, step by step. */
  async *scan(command: Words, ...options: string[]): AsyncGenerator<Uint8Array[]> {
    let cursor = "0";
    do {
      const words = [...command, cursor, "COUNT", SCAN_COUNT, ...options];
      const [[next, names]] = await this.run([words]) as [Uint8Array, Uint8Array[]][];
      cursor = decoder.decode(next);
      if (names.length > 0) yield names;
    } while (cursor !== "0");
  }

  /** Connects, and throws unless the target is empty and standalone. */
  async openEmpty(purpose: string): Promise<void> {
    await this.open();
    const info = String(await this.ask(["INFO", "keyspace", "cluster"]));
    const advice = /^cluster_enabled:1/m.test(info)
      ? "is a cluster node; import into a standalone server, and then from it with redis://"
      : /^db\d+:/m.test(info)
      ? "has keys; run FLUSHALL on it first"
      : null;
    if (advice === null) return;
    throw new Error(`${purpose} needs an empty standalone server, but ${this.name} ${advice}`);
  }

  #skip(reason: string, [name, key = name]: Words): void {
    this.failed.add(reason, typeof key === "string" ? key : decoder.decode(key));
  }

  #send(batch: CommandBatch): Promise<void> {
    if (batch.count === 0) return Promise.resolve();
    const sent = this.write(batch.from(0));
    // If the write fails, the read fails too, and the read is awaited first.
    sent.catch(() => {});
    return sent;
  }

  /** Returns the error's text. Throws if it applies to every write. */
  #checkError(reason: string): string {
    if (reason.startsWith("LOADING")) throw new ConnectionError(this, `${this.name}: ${reason}`);
    checkTargetError(this.name, reason);
    return reason;
  }
}
