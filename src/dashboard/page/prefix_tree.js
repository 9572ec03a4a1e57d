// Key names grouped by their prefixes, which end in a colon.
//
// A name is a string with one character per byte, so that text and binary keys share their
// prefixes. Only the names are stored. A folder is sorted into its children when it is opened.
import { bytesOf, valueOf } from "./value_texts.js";

/** The limits on the names that a tree holds. */
export const KEYS_MAX = 100_000;
const NAME_BYTES_MAX = 16 * 2 ** 20;
/** A folder at this depth lists its keys, even if they have more colons. */
export const DEPTH_MAX = 12;
/** A pattern covers this much of a prefix, so that it fits into a URL. */
const PATTERN_BYTES_MAX = 512;
/** Orders `user:2` before `user:10`. */
export const collator = new Intl.Collator("en", { numeric: true });

export class PrefixTree {
  /** Whether a key was left out because of the limits. */
  isFull = false;
  #names = new Set();
  #bytes = 0;
  #root = null;

  get size() {
    return this.#names.size;
  }

  /** The folder of all keys. A folder is `{prefix, depth, names}`. */
  get root() {
    this.#root ??= { prefix: "", depth: 0, names: [...this.#names] };
    return this.#root;
  }

  add(key) {
    const name = nameOf(key);
    if (this.#names.has(name)) return;
    this.isFull ||= this.size >= KEYS_MAX || this.#bytes + name.length > NAME_BYTES_MAX;
    if (this.isFull) return;
    this.#names.add(name);
    this.#bytes += name.length;
    this.#root = null;
  }

  delete(key) {
    const name = nameOf(key);
    if (!this.#names.delete(name)) return;
    this.#bytes -= name.length;
    this.#root = null;
  }
}

/** Returns a folder's subfolders, followed by the names of its own keys. */
export function childrenOf(folder) {
  if (folder.children !== undefined) return folder.children;
  const folders = new Map();
  const names = [];
  for (const name of folder.names) {
    const end = folder.depth < DEPTH_MAX ? name.indexOf(":", folder.prefix.length) : -1;
    if (end < 0) {
      names.push(name);
      continue;
    }
    const prefix = name.slice(0, end + 1);
    if (!folders.has(prefix)) folders.set(prefix, { prefix, depth: folder.depth + 1, names: [] });
    folders.get(prefix).names.push(name);
  }
  const sorted = [...folders.values()].sort((a, b) => collator.compare(a.prefix, b.prefix));
  folder.children = [...sorted, ...names.sort(collator.compare)];
  return folder.children;
}

/** Converts a key of the JSON API to its name in the tree. */
export function nameOf(key) {
  if (typeof key !== "string") return atob(key.base64);
  return /^[ -~]*$/.test(key)
    ? key
    : Array.from(bytesOf(key), (it) => String.fromCharCode(it)).join("");
}

/** The reverse of `nameOf()`. */
export function keyOf(name) {
  return valueOf(Uint8Array.from(name, (char) => char.charCodeAt(0)));
}

/**
 * Returns a glob pattern for the keys with this prefix. Bytes that cannot be typed become `?`, so
 * it may match other keys too.
 */
export function patternOf(prefix) {
  const escaped = prefix.slice(0, PATTERN_BYTES_MAX).replace(/[*?[\]\\]/g, "\\$&");
  const text = keyOf(escaped);
  const isTypable = typeof text === "string" && !/\p{Cc}/u.test(text);
  const pattern = `${isTypable ? text : escaped.replace(/[^ -~]/g, "?")}*`;
  // A search drops the spaces around its text.
  return pattern.replace(/^\s/, "\\$&");
}
