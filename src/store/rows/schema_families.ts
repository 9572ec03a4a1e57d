// Reconstructs schemas from rows that each lack some of their names.
//
// A row stays packed when a field is deleted, but files hold only the remaining fields. If each row
// has lost other ones, no two have equal names after loading. A family collects similar rows, notes
// which names follow each other, and keeps an order of all names that agrees with every row.
import { type NameList, NAMES_MAX } from "./name_list.ts";

/** The names and their links in all families, which bounds the memory at about 20 MB. */
const SIZE_MAX = 262_144;
/** A name counts as this many links. */
const NAME_SIZE = 4;
/** The families that one name leads to. Four jobs that write a row in any order give 24. */
const CANDIDATES_MAX = 32;
/** A row joins a family that has at least this fraction of its names. */
const KNOWN_FRACTION_MIN = 1 / 3;
/** A family stops changing once it has had this many more conflicts than rows, of those that need a sort. */
const CONFLICTS_MAX = 8;

interface Name {
  readonly words: readonly number[];
  readonly bytes: number;
  /** The names that have come right after this one. */
  readonly followers: Name[];
  /** The position in the family's order, or −1 while the name is being added. */
  index: number;
  /** The last search of `leadsTo()` that has reached this name. */
  search: number;
}

const nameWords = new Int32Array(64);
const nameView = new DataView(nameWords.buffer);
let searchCount = 0;

export class Family {
  /** What the rows would save with this schema. */
  savedBytes = 0;
  /** While candidates are counted: how many of a row's names lead to this family. */
  votes = 0;
  readonly byHash: Map<number, Name> = new Map();
  #order: Name[] = [];
  #credit = CONFLICTS_MAX;

  /** Lists all names in order. Returns false if they exceed the limits of a schema. */
  list(names: NameList): boolean {
    names.clear();
    return this.#order.every(({ words, bytes }) => {
      for (let i = 0; i < words.length; i++) nameWords[i] = words[i];
      return names.add(nameView, 0, bytes);
    });
  }

  /** Returns whether the family has all these names, in this order. */
  agreesWith(hashes: readonly number[]): boolean {
    let previous = -1;
    for (const hash of hashes) {
      const index = this.byHash.get(hash)?.index ?? -1;
      if (index <= previous) return false;
      previous = index;
    }
    return true;
  }

  /** The fast path of a failing `add()`: returns whether the links reverse two adjacent names. */
  contradicts(hashes: readonly number[]): boolean {
    let previous: Name | undefined;
    for (const hash of hashes) {
      const name = this.byHash.get(hash);
      if (name === undefined) continue;
      searchCount++;
      if (previous !== undefined && leadsTo(name, previous)) return true;
      previous = name;
    }
    return false;
  }

  /** Adds a row. Returns the number of new links, or −1 if no order agrees with it. */
  add(names: NameList, hashes: readonly number[], saving: number): number {
    if (this.#credit < 0) return -1;
    const row = hashes.map((hash, i) => this.byHash.get(hash) ?? nameAt(names, i));
    const linked = row.filter((name, i) => i + 1 < row.length && link(name, row[i + 1]));
    const isInOrder = row.every(({ index }, i) => index > (i === 0 ? -1 : row[i - 1].index));
    if (!isInOrder) {
      const order = sorted([...this.#order, ...row.filter(({ index }) => index < 0)]);
      if (order === null) {
        for (const name of linked) name.followers.pop();
        this.#credit--;
        return -1;
      }
      this.#order = order;
      for (let i = 0; i < order.length; i++) order[i].index = i;
      row.forEach((name, i) => this.byHash.set(hashes[i], name));
    }
    this.#credit++;
    this.savedBytes += saving;
    return linked.length;
  }
}

export class SchemaFamilies {
  readonly #byName = new Map<number, Family[]>();
  #size = 0;

  /** Adds a row that a schema would save `saving` bytes. Returns whether it joined other rows. */
  learn(names: NameList, saving: number): boolean {
    const hashes = hashesOf(names);
    for (const family of this.#candidates(hashes)) {
      if (!family.contradicts(hashes) && this.#join(family, names, hashes, saving)) return true;
    }
    const canBeFound = hashes.some((hash) =>
      (this.#byName.get(hash)?.length ?? 0) < CANDIDATES_MAX
    );
    // Half of the space is kept for the growth of the families that were seen first.
    if (canBeFound && this.#size < SIZE_MAX / 2) this.#join(new Family(), names, hashes, saving);
    return false;
  }

  /** Returns the families that have a row's names in its order. */
  agreeingWith(names: NameList): Family[] {
    const hashes = hashesOf(names);
    return this.#candidates(hashes).filter((family) => family.agreesWith(hashes));
  }

  /** Returns the families that may have a row's names, the most similar first. */
  #candidates(hashes: readonly number[]): Family[] {
    const voted: Family[] = [];
    for (const hash of hashes) {
      for (const family of this.#byName.get(hash) ?? []) {
        if (family.votes === 0) voted.push(family);
        family.votes++;
      }
    }
    const candidates = voted.filter(({ votes }) => votes >= hashes.length * KNOWN_FRACTION_MIN)
      .sort((a, b) => b.votes - a.votes);
    for (const family of voted) family.votes = 0;
    return candidates;
  }

  #join(family: Family, names: NameList, hashes: readonly number[], saving: number): boolean {
    const added = hashes.filter((hash) => !family.byHash.has(hash));
    if (this.#size > SIZE_MAX || family.byHash.size + added.length > NAMES_MAX) return false;
    const linkCount = family.add(names, hashes, saving);
    if (linkCount < 0) return false;
    this.#size += linkCount + added.length * NAME_SIZE;
    for (const hash of added) {
      const families = this.#byName.get(hash) ?? [];
      if (families.length < CANDIDATES_MAX) this.#byName.set(hash, families.concat(family));
    }
    return true;
  }
}

/** Names are known by 30 bits of their hash. The caller compares a row with its schema. */
function hashesOf({ count, nameHashes }: NameList): number[] {
  const hashes: number[] = [];
  for (let i = 0; i < count; i++) hashes.push(nameHashes[i] >> 2);
  return hashes;
}

function nameAt({ words, offsets, lengths }: NameList, i: number): Name {
  const own = Array.from(words.subarray(offsets[i], offsets[i + 1]));
  return { words: own, bytes: lengths[i], followers: [], index: -1, search: 0 };
}

/** Returns whether links lead from one name to another. They only lead to higher indexes. */
function leadsTo(name: Name, target: Name): boolean {
  if (name.index >= target.index || name.search === searchCount) return name === target;
  name.search = searchCount;
  for (const follower of name.followers) if (leadsTo(follower, target)) return true;
  return false;
}

/** Returns false if the link exists. */
function link(name: Name, follower: Name): boolean {
  if (name.followers.includes(follower)) return false;
  name.followers.push(follower);
  return true;
}

/** Sorts names topologically, by Kahn's algorithm. Returns null if their links have a cycle. */
function sorted(names: readonly Name[]): Name[] | null {
  const waiting = new Map<Name, number>();
  for (const name of names) {
    for (const follower of name.followers) waiting.set(follower, (waiting.get(follower) ?? 0) + 1);
  }
  const order = names.filter((name) => !waiting.has(name));
  for (const name of order) {
    for (const follower of name.followers) {
      waiting.set(follower, waiting.get(follower)! - 1);
      if (waiting.get(follower) === 0) order.push(follower);
    }
  }
  return order.length === names.length ? order : null;
}
