// Turns append-only files into the commands that rebuild their data.
//
// Redis lets no key expire while it replays, because a later command may extend a TTL that has
// passed by now. Here every expiry time is postponed by EXPIRY_SHIFT_MS instead, and
// `aof_import.ts` moves it back at the end.
import type { LocalCollection } from "../../rdb/collection.ts";
import { fileCollection } from "../../rdb/file_collection.ts";
import { RdbFileReader } from "../../rdb/file_reader.ts";
import { FOOTER_BYTES, writeFooter } from "../../rdb/footer.ts";
import { indexesOf } from "../../rdb/search_indexes.ts";
import { hasPreamble } from "./aof_files.ts";
import { readRange } from "./file_range.ts";
import { CorruptLog, LogReader, textOf, type Words } from "./log_reader.ts";
import { collectionIn, commandsFor, isOversized } from "./value_commands.ts";

/**
 * The time that is added to every expiry time during the replay: about 127 years. An expiry time at
 * or above this value is known to be shifted.
 */
export const EXPIRY_SHIFT_MS = 4e12;

/**
 * The latest expiry time, in the year 255,000. Later times are clamped, so that adding
 * EXPIRY_SHIFT_MS stays exact.
 */
const EXPIRY_MS_MAX = 8e15;

/** The RDB types of hashes whose fields have TTLs. */
const FIELD_TTL_HASH_TYPES = [22, 24, 25];
/** Commands whose second argument is an absolute expiry time, with that time's unit in ms. */
const EXPIRY_ARGUMENTS: Readonly<Record<string, number>> = {
  PEXPIREAT: 1,
  HPEXPIREAT: 1,
  EXPIREAT: 1000,
  HEXPIREAT: 1000,
};

export class AofCommands {
  /** Whether any hash field that has been read has a TTL. */
  hasFieldTtls = false;
  /** Whether the last file ends with an incomplete write. Set while reading. */
  isTruncated = false;
  /** The module types whose data was skipped. */
  readonly unreadable: string[] = [];

  constructor(readonly paths: readonly string[]) {}

  /**
   * Yields the commands of all files, and throws if a file is missing or corrupt. Transactions are
   * unwrapped, and an incomplete last one is dropped.
   */
  *all(): Generator<Words> {
    for (const path of this.paths) {
      if (this.isTruncated) throw new Error(`the file before ${path} is truncated`);
      using file = Deno.openSync(path, { read: true });
      try {
        if (hasPreamble(file) || path.endsWith(".base.rdb")) yield* this.#preamble(file);
        yield ["SELECT", "0"];
        yield* this.#commands(file);
      } catch (error) {
        const advice = error instanceof CorruptLog ? "; repair it with redis-check-aof --fix" : "";
        throw new Error(`${path}: ${(error as Error).message}${advice}`, { cause: error });
      }
    }
  }

  *#preamble(file: Deno.FsFile): Generator<Words> {
    const reader = new RdbFileReader((into) => file.readSync(into));
    reader.isPreamble = true;
    for (let database = -1; reader.next(); database = reader.database) {
      const { type, value, version, key, expiresAtMs, layout } = reader;
      if (database !== reader.database) yield ["SELECT", String(reader.database)];
      if (layout !== null) {
        const collection = fileCollection(layout, (start, end) => readRange(file, start, end));
        yield* this.#rebuild(key, collection, String(expiresAtMs));
        continue;
      }
      const payload = new Uint8Array(1 + value.length + FOOTER_BYTES);
      payload[0] = type;
      payload.set(value, 1);
      writeFooter(payload, 0, 1 + value.length, version);
      yield* this.#restore(key.slice(), payload, String(expiresAtMs));
    }
    for (const code of reader.libraries) yield ["FUNCTION", "LOAD", "REPLACE", code];
    const { indexes, unreadable } = indexesOf(reader);
    this.unreadable.push(...unreadable);
    for (const { database, commands } of indexes) {
      yield* [["SELECT", String(database)], ...commands];
    }
    yield ["SELECT", "0"];
    file.seekSync(reader.endBytes, Deno.SeekMode.Start);
  }

  *#commands(file: Deno.FsFile): Generator<Words> {
    const offset = file.seekSync(0, Deno.SeekMode.Current);
    const reader = new LogReader((into) => file.readSync(into), offset);
    for (let commands = reader.next(); commands !== null; commands = reader.next()) {
      for (const words of commands) yield* this.#shifted(words);
    }
    this.isTruncated = reader.isMidway;
  }

  *#shifted(words: Uint8Array[]): Generator<Words> {
    const name = textOf(words[0]);
    if (name === "RESTORE" || name === "RESTORE-ASKING") {
      const isAbsolute = words.slice(4).some((word) => textOf(word) === "ABSTTL"),
        ttl = textOf(words[2]);
      return yield* this.#restore(
        words[1],
        words[3],
        isAbsolute || ttl === "0" ? ttl : String(Date.now() + Number(ttl)),
      );
    }
    const [index, unitMs] = expiryArgument(name, words);
    if (index < 0) return yield words;
    this.hasFieldTtls ||= name[0] === "H";
    yield (words as Words).with(index, shift(textOf(words[index]), unitMs));
  }

  *#restore(key: Uint8Array, payload: Uint8Array, expiresAtMs: string): Generator<Words> {
    const hasTtl = expiresAtMs !== "0", hasFieldTtls = FIELD_TTL_HASH_TYPES.includes(payload[0]);
    // Rebuild a hash with field TTLs from commands, because RESTORE would drop the fields that have
    // expired by now.
    const collection = hasFieldTtls || isOversized(payload) ? collectionIn(payload) : null;
    if (collection !== null) return yield* this.#rebuild(key, collection, expiresAtMs);
    yield ["RESTORE", key, hasTtl ? shift(expiresAtMs, 1) : "0", payload, "ABSTTL", "REPLACE"];
  }

  *#rebuild(key: Uint8Array, collection: LocalCollection, expiresAtMs: string): Generator<Words> {
    yield ["DEL", key];
    yield* commandsFor(key, collection, (ms) => {
      this.hasFieldTtls = true;
      return shift(String(ms), 1);
    });
    if (expiresAtMs !== "0") yield ["PEXPIREAT", key, shift(expiresAtMs, 1)];
  }
}

function shift(time: string, unitMs: number): string {
  return String(Math.min(Number(time), EXPIRY_MS_MAX / unitMs) + EXPIRY_SHIFT_MS / unitMs);
}

/** Returns the index of the command's absolute expiry time (−1 if it has none) and its unit. */
function expiryArgument(
  name: string,
  words: readonly Uint8Array[],
): [index: number, unitMs: number] {
  if (name in EXPIRY_ARGUMENTS) return [2, EXPIRY_ARGUMENTS[name]];
  const first = name === "SET"
    ? 3
    : name === "MSETEX"
    ? 2 + 2 * Number(textOf(words[1]))
    : /^(?:H[GS]ETEX|GETEX|INCREX)$/.test(name)
    ? 2
    : Infinity;
  for (let i = first; i < words.length - 1; i++) {
    const option = textOf(words[i]);
    if (option === "PXAT" || option === "EXAT") return [i + 1, option === "PXAT" ? 1 : 1000];
    // Skips operands, which may look like options.
    if (option === "FIELDS") i += 1 + Number(textOf(words[i + 1])) * (name === "HSETEX" ? 2 : 1);
    else if (option.startsWith("IF")) i++;
  }
  return [-1, 1];
}
