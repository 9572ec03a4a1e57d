// An ACL user: its status, passwords and selectors. It is built from rules, and can be written back
// as rules.
import { sha256Hex } from "../bytes/digest.ts";
import type { CommandNames } from "./command_names.ts";
import { Selector } from "./selector.ts";

const SHA256_HEX = /^[0-9a-f]{64}$/;
const BAD_HASH =
  "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters";
const NO_SUCH_PASSWORD = "The password you are trying to remove from the user does not exist";
/** Whitespace and NUL, which cannot occur inside a rule. */
export const SPACE = /[\s\0]/;

const encoder = new TextEncoder();

export class User {
  isOn = false;
  /** Whether any password is accepted (`nopass`). */
  isNoPass = false;
  /** SHA-256 of each password. */
  passwords = new Set<string>();
  /** Kept only for compatibility. RESTORE payloads are always validated. */
  payloadFlag: "sanitize-payload" | "skip-sanitize-payload" = "sanitize-payload";
  /**
   * The user's selectors, starting with the root selector. A command may run if a single selector
   * permits the command and all its keys and channels.
   */
  selectors: Selector[] = [new Selector()];
  /** The cached `line`. Each change of any user writes the lines of all. */
  #line: string | null = null;

  constructor(readonly name: string) {}

  copy(): User {
    const copy = Object.assign(new User(this.name), this);
    copy.passwords = new Set(this.passwords);
    copy.selectors = this.selectors.map((selector) => selector.copy());
    return copy;
  }

  /** Whether the user may do everything, so that no check is needed. */
  get isUnrestricted(): boolean {
    return this.selectors.some((selector) => selector.isUnrestricted);
  }

  /** Applies a rule. Returns an error message, or null. */
  apply(rule: string, names: () => CommandNames): string | null {
    if (rule === "") return null;
    this.#line = null;
    const word = rule.toLowerCase(), rest = rule.slice(1);
    switch (word) {
      case "on":
      case "off":
        this.isOn = word === "on";
        return null;
      case "nopass":
        this.isNoPass = true;
        this.passwords.clear();
        return null;
      case "resetpass":
        this.isNoPass = false;
        this.passwords.clear();
        return null;
      case "sanitize-payload":
      case "skip-sanitize-payload":
        this.payloadFlag = word;
        return null;
      case "clearselectors":
        this.selectors = this.selectors.slice(0, 1);
        return null;
      case "reset":
        Object.assign(this, new User(this.name));
        return null;
    }
    switch (rule[0]) {
      case ">":
        return this.#addPassword(sha256Hex(encoder.encode(rest)));
      case "#":
        return SHA256_HEX.test(rest) ? this.#addPassword(rest) : BAD_HASH;
      case "<":
        return this.#removePassword(sha256Hex(encoder.encode(rest)));
      case "!":
        return SHA256_HEX.test(rest) ? this.#removePassword(rest) : BAD_HASH;
      case "(":
        return this.#addSelector(rule, names);
    }
    return SPACE.test(rule) ? "Syntax error" : this.selectors[0].apply(rule, names);
  }

  #addPassword(hash: string): null {
    this.isNoPass = false;
    this.passwords.add(hash);
    return null;
  }

  #removePassword(hash: string): string | null {
    return this.passwords.delete(hash) ? null : NO_SUCH_PASSWORD;
  }

  #addSelector(rule: string, names: () => CommandNames): string | null {
    if (!rule.endsWith(")")) return "Syntax error";
    const selector = new Selector();
    for (const each of rule.slice(1, -1).split(" ")) {
      // Reject rules that could not be parsed again from the user's text form, where whitespace
      // ends a rule and a parenthesis ends a selector.
      if (SPACE.test(each) || each.endsWith(")")) return "Syntax error";
      const problem = each === "" ? null : selector.apply(each, names);
      if (problem !== null) return problem;
    }
    this.selectors.push(selector);
    return null;
  }

  get flags(): string[] {
    const flags = [this.isOn ? "on" : "off"];
    if (this.isNoPass) flags.push("nopass");
    flags.push(this.payloadFlag);
    return flags;
  }

  /** The user as in ACL LIST and ACL files: `user app on #... ~app:* resetchannels -@all +get`. */
  get line(): string {
    if (this.#line !== null) return this.#line;
    const [own, ...more] = this.selectors;
    return this.#line = [
      "user",
      this.name,
      ...this.flags,
      ...Array.from(this.passwords, (hash) => `#${hash}`),
      own.text,
      ...more.map(({ text }) => `(${text})`),
    ].join(" ");
  }
}

/**
 * Joins the words of each parenthesised selector into one rule, such as `(~a*` and `+get)`. Returns
 * an error message if a parenthesis is unmatched.
 */
export function joinSelectors(words: readonly string[]): string[] | string {
  const rules: string[] = [];
  let open: string[] | null = null;
  for (const word of words) {
    if (open === null && word[0] === "(" && !word.endsWith(")")) open = [word];
    else if (open === null) rules.push(word);
    else {
      open.push(word);
      if (!word.endsWith(")")) continue;
      rules.push(open.join(" "));
      open = null;
    }
  }
  return open === null ? rules : `Unmatched parenthesis in acl selector starting at '${open[0]}'.`;
}
