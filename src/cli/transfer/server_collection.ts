// A large collection on a running server, read in pages. DUMP would need its whole size in memory,
// both there and here.
//
// As with SCAN, an element that exists throughout is returned once, and others may be missing. If a
// change makes that impossible, or a command is denied, an UnreadableValue is thrown.
//
// Paging needs the permissions `+@read +multi +exec`. A stream's pending entries are held whole.
import { Buffer } from "node:buffer";
import { parseDouble } from "../../bytes/double_text.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { type Collection, type Element, UnreadableValue } from "../../rdb/collection.ts";
import type { RestoredStream } from "../../rdb/stream.ts";
import { ErrorReply, type RawReply } from "../client/connection.ts";
import type { Words } from "./log_reader.ts";
import type { RetryingConnection } from "./retrying_connection.ts";
import { SeenKeys } from "./seen_keys.ts";
import { type Ask, idOf, readStreamInfo } from "./stream_info.ts";

const PAGE_BYTES = 262_144, PAGE_ELEMENTS_MAX = 1000;
/**
 * A scan repeats names only when its table shrinks, and then those of the buckets that it has just
 * passed. Remembering this many is therefore enough, unless the table shrinks by a larger factor.
 */
const RECENT_NAMES_MIN = 100_000, SHRINK_FACTOR_MAX = 16;
const NO_FIELD = -2;
const CHANGED = "it changed too much while it was read: pause its writers";
const LENGTH_COMMANDS = { hash: "HLEN", list: "LLEN", set: "SCARD", zset: "ZCARD", stream: "XLEN" };

export class ServerCollection implements Collection {
  stream?: RestoredStream;
  /** Whether the stream has IDMP records, which only DUMP returns. */
  hasProducers = false;
  /** The number of elements to request next, and its limit by their average size. */
  #count = 1;
  #countMax = PAGE_ELEMENTS_MAX;
  #length = 0;

  private constructor(
    readonly ask: Ask,
    readonly key: Uint8Array,
    readonly type: Collection["type"],
  ) {}

  /** Returns the collection, or the reply to TYPE if the key has none. */
  static async open(
    link: RetryingConnection,
    database: number,
    key: Uint8Array,
  ): Promise<ServerCollection | string> {
    const ask = async <Reply extends RawReply>(...commands: Words[]): Promise<Reply> => {
      const reply = await link.queryBytes(commands, database);
      if (reply instanceof ErrorReply) throw new UnreadableValue(reply.reason);
      return reply as Reply;
    };
    const type = latin1(await ask<Uint8Array>(["TYPE", key]));
    if (!(type in LENGTH_COMMANDS)) return type;
    const collection = new ServerCollection(ask, key, type as Collection["type"]);
    if (type === "stream") Object.assign(collection, await readStreamInfo(ask, key));
    const length = collection.#length = await collection.#readLength();
    const bytes = await link.queryBytes([["MEMORY", "USAGE", key]], database);
    if (typeof bytes === "number") {
      collection.#countMax = Math.min(PAGE_ELEMENTS_MAX, PAGE_BYTES * length / bytes);
    }
    return collection;
  }

  async *pages(): AsyncGenerator<Element[]> {
    const { type } = this;
    const pages = type === "hash"
      ? this.#fields()
      : type === "list"
      ? this.#listElements()
      : type === "stream"
      ? this.#entries()
      : this.#members();
    for await (const page of pages) {
      let bytes = 1;
      for (const { strings } of page) for (const string of strings) bytes += string.length;
      const fitting = PAGE_BYTES * page.length / bytes;
      this.#count = Math.ceil(Math.min(this.#count * 2, fitting, this.#countMax)) || 1;
      yield page;
    }
  }

  #readLength(): Promise<number> {
    return this.ask([LENGTH_COMMANDS[this.type], this.key]);
  }

  async #checkLength(): Promise<void> {
    if (await this.#readLength() * SHRINK_FACTOR_MAX < this.#length) {
      throw new UnreadableValue(CHANGED);
    }
  }

  /** Yields each step's new rows of `width` strings, the first of which is a name. */
  async *#scan(
    command: string,
    width: number,
    ...options: string[]
  ): AsyncGenerator<Uint8Array[][]> {
    let older = new SeenKeys(), newer = new SeenKeys(), cursor = "0";
    do {
      const [next, strings] = await this.ask<[Uint8Array, Uint8Array[]]>([
        command,
        this.key,
        cursor,
        "COUNT",
        String(this.#count),
        ...options,
      ]);
      await this.#checkLength();
      if (newer.size >= RECENT_NAMES_MIN) [older, newer] = [newer, new SeenKeys()];
      const rows: Uint8Array[][] = [];
      for (let i = 0; i < strings.length; i += width) {
        const name = strings[i];
        if (newer.add(name, 0, name.length) && older.add(name, 0, name.length)) {
          rows.push(strings.slice(i, i + width));
        }
      }
      yield rows;
      cursor = latin1(next);
    } while (cursor !== "0");
  }

  async *#members(): AsyncGenerator<Element[]> {
    for await (
      const rows of this.type === "set" ? this.#scan("SSCAN", 1) : this.#scan("ZSCAN", 2)
    ) {
      yield rows.map(([member, score]) =>
        score === undefined
          ? { strings: [member] }
          : { strings: [member], score: parseDouble(score, 0, score.length) }
      );
    }
  }

  async *#fields(): AsyncGenerator<Element[]> {
    const { ask, key } = this;
    const readTimes = (names: Words): Promise<number[]> =>
      ask(["HPEXPIRETIME", key, "FIELDS", String(names.length), ...names]);
    const hasFieldTtls = await readTimes([""]).then(() => true, (error: Error) => {
      if (/unknown command/i.test(error.message)) return false;
      throw error;
    });
    if (!hasFieldTtls) {
      for await (const rows of this.#scan("HSCAN", 2)) yield rows.map((strings) => ({ strings }));
      return;
    }
    // The values are read separately, because a step may return far more fields than COUNT.
    for await (const rows of this.#scan("HSCAN", 1, "NOVALUES")) {
      while (rows.length > 0) {
        const names = rows.splice(0, this.#count).map(([name]) => name);
        const values = await ask<(Uint8Array | null)[]>(["HMGET", key, ...names]);
        const times = await readTimes(names);
        yield names.map((name, i) => ({
          strings: [name, values[i]!],
          expiresAtMs: Math.max(0, times[i]),
        }))
          .filter((_, i) => values[i] !== null && times[i] !== NO_FIELD);
      }
    }
    await this.#checkLength();
  }

  /**
   * Reads the elements that the list has now. If it is growing at its head, they are
   * counted from the tail. Pages overlap by one element, which shows whether they have shifted.
   */
  async *#listElements(): AsyncGenerator<Element[]> {
    const { key } = this;
    const [length, first] = await this.ask<[number, Uint8Array | null]>(
      ["MULTI"],
      ["LLEN", key],
      ["LINDEX", key, "0"],
      ["EXEC"],
    );
    if (first === null) throw new UnreadableValue(CHANGED);
    yield [{ strings: [first] }];
    for (let at = 1, origin = 0, last = first; at < length;) {
      const end = Math.min(length, at + this.#count);
      const range = [at - 1, end - 1].map((index) => String(origin + index));
      const [repeated, ...strings] = await this.ask<Uint8Array[]>(["LRANGE", key, ...range]);
      if (strings.length === end - at && Buffer.compare(last, repeated) === 0) {
        yield strings.map((string) => ({ strings: [string] }));
        last = strings.at(-1)!;
        at = end;
      } else if (origin === 0) origin = -length;
      else throw new UnreadableValue(CHANGED);
    }
  }

  async *#entries(): AsyncGenerator<Element[]> {
    const end = this.stream!.lastId.text;
    for (let start = "-"; start !== `(${end}`;) {
      const entries = await this.ask<[Uint8Array, Uint8Array[]][]>([
        "XRANGE",
        this.key,
        start,
        end,
        "COUNT",
        String(this.#count),
      ]);
      if (entries.length === 0) return await this.#checkLength();
      yield entries.map(([id, strings]) => ({ id: idOf(id), strings }));
      start = `(${latin1(entries.at(-1)![0])}`;
    }
  }
}
