// Finds the rule with the longest prefix of a key. `--ttl-rule` and `--cache-rule` share it.
import { encodedPrefix } from "./model_prefix.ts";
import { isTableKey } from "./table_prefix.ts";

export const PREFIX_CHARACTERS_MAX = 256;
/** A prefix as users write it: literal text without glob characters, followed by `*`. */
export const PREFIX_PATTERN = String.raw`([^*?[\]\\]*)\*`;

interface Entry<Rule> {
  readonly bytes: Uint8Array;
  readonly rule: Rule;
}

const encoder = new TextEncoder();

export class PrefixTable<Rule extends { readonly prefix: string }> {
  readonly isEmpty: boolean;
  /** The rules, grouped by the first byte of their prefix, with the longest prefix first. */
  readonly #entries: Entry<Rule>[][] = Array.from({ length: 256 }, () => []);
  /** The rule for `*`. */
  readonly #fallback: Rule | null;

  constructor(rules: readonly Rule[]) {
    this.isEmpty = rules.length === 0;
    this.#fallback = rules.find(({ prefix }) => prefix === "") ?? null;
    const entries = rules.map((rule) => ({ bytes: encoder.encode(rule.prefix), rule }));
    // If a model has a rule in each spelling, the stable sort prefers the stored spelling.
    for (const rule of rules) {
      const encoded = encodedPrefix(rule.prefix);
      if (encoded !== null) entries.push({ bytes: encoder.encode(encoded), rule });
    }
    for (const entry of entries.sort((a, b) => b.bytes.length - a.bytes.length)) {
      if (entry.bytes.length > 0) this.#entries[entry.bytes[0]].push(entry);
    }
  }

  /** The rule for the key `bytes[start, end)`, or null. A table's key has none. */
  find(bytes: Uint8Array, start: number, end: number): Rule | null {
    if (start === end) return this.#fallback;
    if (isTableKey(bytes, start, end)) return null;
    const entries = this.#entries[bytes[start]];
    for (let i = 0; i < entries.length; i++) {
      if (startsWith(bytes, start, end, entries[i].bytes)) return entries[i].rule;
    }
    return this.#fallback;
  }
}

function startsWith(bytes: Uint8Array, start: number, end: number, prefix: Uint8Array): boolean {
  if (end - start < prefix.length) return false;
  for (let i = 1; i < prefix.length; i++) if (bytes[start + i] !== prefix[i]) return false;
  return true;
}
