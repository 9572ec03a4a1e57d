// The key browser's requests to /v1.
//
// It never reads with GET, GETEX, HGETALL or JSON.GET: under a cache rule they wait, take a lease
// or miss a stale value. It sends only commands that fit the key's type, so browsing causes no
// error replies.
import { CommandClient } from "./command_client.js";
import { ENTRY_KEY } from "./proxy_entry.js";
import { bytesOf } from "./value_texts.js";

const COUNT_PER_REQUEST = 500;
const MISSING_PTTL = -2;
/** Longer strings are shown in part and cannot be edited. */
const EDIT_BYTES_MAX = 262_144;
const PREVIEW_BYTES = 2048;
/** A part of a compressed answer is of little use, so more is read of the proxy's entries. */
const ENTRY_BYTES_MAX = 1_048_576;
const JSON_BYTES_MAX = 1_048_576;
export const JSON_TYPE = "ReJSON-RL";
export const KEY_GONE = "The key no longer exists.";
const NOT_SAVED = {
  key: "Not saved: the key has expired or has been deleted.",
  field: "Not saved: the field has expired or has been deleted.",
  changed: "Not saved: another client has changed the value. Reload to see it.",
  exists: "Not saved: the hash already has this field.",
};

const LENGTH_COMMANDS = {
  string: "STRLEN",
  hash: "HLEN",
  set: "SCARD",
  list: "LLEN",
  zset: "ZCARD",
  stream: "XLEN",
};

export class KeyApi extends CommandClient {
  /**
   * Searches from a position (undefined at first), and yields `{keys, next}` for each step. `next`
   * is null after the last. A key may repeat. `type` is "" for any. It pauses after about
   * `visitedMax` keys.
   */
  async *scan(text, type, position, visitedMax) {
    // Look up the exact key first, because the scan might reach it late.
    let keys = position === undefined ? await this.#exactKeys(text, type) : [];
    let scans = position ?? patternsOf(text).map((match) => ({ match, cursor: "0" }));
    for (let visited = 0; visited < visitedMax && scans.length > 0; visited += COUNT_PER_REQUEST) {
      const pages = await Promise.all(scans.map((scan) => this.#scanStep(scan, type)));
      scans = scans.map(({ match }, i) => ({ match, cursor: pages[i].cursor }))
        .filter(({ cursor }) => cursor !== "0");
      keys.push(...pages.flatMap((page) => page.keys));
      yield { keys, next: scans.length > 0 ? scans : null };
      keys = [];
    }
  }

  async #exactKeys(text, type) {
    if (text === "") return [];
    const keys = [...new Set([text, text.trim()])];
    const replies = await this.commands(keys.map((key) => ["TYPE", key]));
    const types = replies.map(({ result = "none" }) => result);
    return keys.filter((_, i) => type === "" ? types[i] !== "none" : types[i] === type);
  }

  #scanStep({ match, cursor }, type) {
    const query = new URLSearchParams({
      match,
      cursor,
      count: COUNT_PER_REQUEST,
      db: this.database,
      ...type === "" ? {} : { type },
    });
    return this.request(`/v1/keys?${query}`);
  }

  /**
   * Returns `{key, type, expiresAtMs, memoryBytes}` for the keys that still exist. A field that the
   * user may not read is null.
   */
  async describe(keys) {
    if (keys.length === 0) return [];
    const replies = await this.commands(
      keys.flatMap((key) => [["TYPE", key], ["PTTL", key], ["MEMORY", "USAGE", key]]),
    );
    return keys.map((key, i) => {
      const [type, pttl, memory] = replies.slice(i * 3, i * 3 + 3).map((it) => it.result ?? null);
      return { key, type, expiresAtMs: pttl === null ? null : expiryOf(pttl), memoryBytes: memory };
    }).filter(({ type }) => type !== "none");
  }

  /**
   * Returns `{key, type, expiresAtMs, memoryBytes, encoding, length, value, isComplete}`, or null
   * for a missing key. `length` counts bytes or elements. `value` is a string's or JSON document's
   * content, and null otherwise.
   */
  async read(key) {
    const [{ result: type, error }, pttl, encoding, memory] = await this.commands([
      ["TYPE", key],
      ["PTTL", key],
      ["OBJECT", "ENCODING", key],
      ["MEMORY", "USAGE", key],
    ]);
    if (error !== undefined) throw new Error(error);
    if (type === "none") return null;
    const facts = {
      key,
      type,
      expiresAtMs: expiryOf(pttl.result ?? -1),
      encoding: encoding.result ?? "unknown",
      memoryBytes: memory.result ?? 0,
      length: type in LENGTH_COMMANDS ? await this.command(LENGTH_COMMANDS[type], key) : null,
      value: null,
      isComplete: false,
    };
    if (type === JSON_TYPE && facts.memoryBytes <= JSON_BYTES_MAX) {
      const [value] = await this.command("JSON.MGET", key, ".");
      return value === null
        ? null
        : { ...facts, value, length: bytesOf(value).length, isComplete: true };
    }
    if (type !== "string") return facts;
    const isShort = facts.length <= EDIT_BYTES_MAX;
    const partBytes = ENTRY_KEY.test(key) ? ENTRY_BYTES_MAX : PREVIEW_BYTES;
    // One byte more than the limit reveals a value that has grown since STRLEN.
    const value = await this.command("GETRANGE", key, 0, isShort ? EDIT_BYTES_MAX : partBytes - 1);
    const { length } = bytesOf(value), isComplete = isShort && length <= EDIT_BYTES_MAX;
    return { ...facts, value, isComplete, length: isComplete ? length : facts.length };
  }

  /** Stores the text and keeps the TTL. Throws if the value is no longer `old`. */
  async write(key, text, old) {
    if (await this.command("SET", key, text, "KEEPTTL", "IFEQ", old) === "OK") return;
    throw new Error(await this.#exists(key) ? NOT_SAVED.changed : NOT_SAVED.key);
  }

  /**
   * Stores a field and keeps its TTL. Throws if its value is no longer `old`, which is null for a
   * new field. No command compares and sets a field, so the check precedes the write.
   */
  async writeField(key, name, text, old) {
    if (!await this.#exists(key)) throw new Error(NOT_SAVED.key);
    if (old === null) {
      if (await this.command("HSETNX", key, name, text) === 0) throw new Error(NOT_SAVED.exists);
      return;
    }
    const [value] = await this.command("HMGET", key, name);
    if (value !== null && value !== old) throw new Error(NOT_SAVED.changed);
    const count = await this.command("HSETEX", key, "FXX", "KEEPTTL", "FIELDS", 1, name, text);
    if (count === 0) throw new Error(NOT_SAVED.field);
  }

  async #exists(key) {
    return await this.command("TYPE", key) !== "none";
  }

  /**
   * Sets the TTL, or removes it for null. Returns `{expiresAtMs, isChanged}`, or null for a missing
   * key. A rule may cap the expiry time.
   */
  async expire(key, seconds) {
    const count = await this.command(
      ...seconds === null ? ["PERSIST", key] : ["EXPIRE", key, seconds],
    );
    const pttl = await this.command("PTTL", key);
    return pttl === MISSING_PTTL ? null : { expiresAtMs: expiryOf(pttl), isChanged: count === 1 };
  }

  /** Returns `{exists, expiresAtMs}` for each key, or null for one that the user may not read. */
  async expiries(keys) {
    const replies = await this.commands(keys.map((key) => ["PTTL", key]));
    return replies.map(({ result }) =>
      result === undefined
        ? null
        : { exists: result !== MISSING_PTTL, expiresAtMs: expiryOf(result) }
    );
  }

  async remove(key) {
    await this.command("DEL", key);
  }
}

/**
 * Returns the glob patterns for a search. A text with `*` is a pattern, and any other is a part of a
 * key. `?` and `[` are common in keys, so a text with them is both.
 */
export function patternsOf(given) {
  const text = given.trim() || given || "*";
  if (text.includes("*")) return [text];
  const part = `*${text.replace(/[?[\]\\]/g, "\\$&")}*`;
  return /[?[]/.test(text) ? [part, text] : [part];
}

/** Converts the reply of PTTL or HPTTL to a time on the browser's clock; Infinity without a TTL. */
export function expiryOf(pttl) {
  return Number(pttl) < 0 ? Infinity : Date.now() + Number(pttl);
}
