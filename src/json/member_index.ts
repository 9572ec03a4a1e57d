// A hash table of an object's members by name. It stores offsets, so millions of members need no
// heap objects.
import { createHashKey } from "../runtime/hash_seed.ts";
import { type JsonNode, quotedName } from "./json_node.ts";

const BACKSLASH = 92;
/** The hash seed. It is random, so that clients cannot choose names that collide. */
const SEED = createHashKey()[0];

export class MemberIndex {
  /**
   * For each name, the offset of the last member with that name, negated once `find()` has returned
   * it. 0 is a free slot.
   */
  readonly #slots: Int32Array;

  constructor(readonly object: JsonNode) {
    this.#slots = new Int32Array(Math.ceil(object.length * 1.5) + 1);
    for (let member = object.firstChild; member !== null; member = member.nextSibling) {
      this.#slots[this.#slotOf(member)] = member.memberStart;
    }
  }

  /**
   * Returns the last member that has the same name as `named`, which may belong to another object.
   */
  find(named: JsonNode): JsonNode | null {
    const slot = this.#slotOf(named), offset = Math.abs(this.#slots[slot]);
    this.#slots[slot] = -offset;
    return offset === 0 ? null : this.object.childAt(offset);
  }

  /** Whether `find()` has returned a member with this name. */
  wasFound(named: JsonNode): boolean {
    return this.#slots[this.#slotOf(named)] < 0;
  }

  #slotOf(named: JsonNode): number {
    const slots = this.#slots;
    for (let slot = hashName(named) % slots.length;; slot = (slot + 1) % slots.length) {
      const offset = Math.abs(slots[slot]);
      if (offset === 0 || isSameName(this.object.childAt(offset), named)) return slot;
    }
  }
}

/** Hashes a member's name, with the same result however the name is escaped. */
function hashName(member: JsonNode): number {
  const hash = hashBytes(member.text, member.memberStart, member.nameEnd, false);
  if (hash >= 0) return hash;
  const quoted = quotedName(member.name);
  return hashBytes(quoted, 0, quoted.length, true);
}

/** Hashes bytes. Returns −1 if they contain a backslash, unless `allowsEscapes` is set. */
function hashBytes(bytes: Uint8Array, start: number, end: number, allowsEscapes: boolean): number {
  let hash = SEED;
  for (let at = start; at < end; at++) {
    if (bytes[at] === BACKSLASH && !allowsEscapes) return -1;
    hash = Math.imul(hash ^ bytes[at], 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash >>> 1;
}

function isSameName(a: JsonNode, b: JsonNode): boolean {
  for (let i = a.memberStart, j = b.memberStart, end = a.nameEnd; i < end; i++, j++) {
    if (a.text[i] === BACKSLASH || b.text[j] === BACKSLASH) return a.name === b.name;
    if (a.text[i] !== b.text[j]) return false;
  }
  return true;
}
