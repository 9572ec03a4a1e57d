// A thread's list of field names, from which a schema is looked up or created.
import { NAME_BYTES_MAX, NAME_WORDS_MAX, NAMES_MAX } from "../../bytes/row_cells.ts";

export { NAME_BYTES_MAX, NAMES_MAX };

const LENGTH_FACTOR = 0x85ebca6b;
/** Two lists that each have half of a table's names share a sketch with a chance of 1 in 700. */
const SKETCH_PARTS = 6;

const lowestHashes = new Int32Array(SKETCH_PARTS);

export class NameList {
  count = 0;
  /** The names, each padded with zeros to whole words. */
  readonly words: Int32Array = new Int32Array(NAME_WORDS_MAX);
  readonly view: DataView = new DataView(this.words.buffer);
  readonly lengths: Uint8Array = new Uint8Array(NAMES_MAX);
  /** The `hashOfName()` of each name. */
  readonly nameHashes: Int32Array = new Int32Array(NAMES_MAX);
  /** At index `n`: the size in words, and the hash, of the first `n` names. */
  readonly offsets: Int32Array = new Int32Array(NAMES_MAX + 1);
  readonly hashes: Int32Array = new Int32Array(NAMES_MAX + 1);

  get hash(): number {
    return this.hashes[this.count];
  }

  /** A hash of the names in any order. */
  get setHash(): number {
    let sum = 0;
    for (let i = 0; i < this.count; i++) sum = sum + this.nameHashes[i] | 0;
    return mix(sum, this.count);
  }

  /** A hash that similar lists often share: a MinHash with one permutation. */
  get sketch(): number {
    for (let part = 0; part < SKETCH_PARTS; part++) lowestHashes[part] = 0xffff;
    for (let i = 0; i < this.count; i++) {
      const hash = this.nameHashes[i];
      const part = (hash >>> 16) * SKETCH_PARTS >>> 16;
      lowestHashes[part] = Math.min(lowestHashes[part], hash & 0xffff);
    }
    let sketch = 0;
    for (let part = 0; part < SKETCH_PARTS; part++) sketch = mix(sketch, lowestHashes[part]);
    return sketch;
  }

  get wordCount(): number {
    return this.offsets[this.count];
  }

  clear(): void {
    this.count = 0;
  }

  /** Returns false if the name exceeds a limit. `view` must be readable for 3 bytes past `end`. */
  add(view: DataView, start: number, end: number): boolean {
    const { count, words } = this;
    const bytes = end - start;
    let to = this.offsets[count];
    if (count === NAMES_MAX || bytes > NAME_BYTES_MAX || to * 4 + bytes > NAME_WORDS_MAX * 4) {
      return false;
    }
    let hash = Math.imul(bytes, LENGTH_FACTOR);
    for (let at = start; at < end; at += 4) {
      const word = nameWordAt(view, at, end);
      words[to++] = word;
      hash = mix(hash, word);
    }
    this.lengths[count] = bytes;
    this.offsets[count + 1] = to;
    this.nameHashes[count] = hash;
    this.hashes[count + 1] = mix(this.hashes[count] + 1 | 0, hash);
    this.count = count + 1;
    return true;
  }
}

/** Returns four bytes of a name, with zeros past its end. */
export function nameWordAt(view: DataView, at: number, end: number): number {
  const word = view.getInt32(at, true);
  return end - at >= 4 ? word : word & (1 << (end - at << 3)) - 1;
}

/** The hash is not keyed, so every search by it has a limit. */
export function hashOfName(view: DataView, start: number, end: number): number {
  let hash = Math.imul(end - start, LENGTH_FACTOR);
  for (let at = start; at < end; at += 4) hash = mix(hash, nameWordAt(view, at, end));
  return hash;
}

function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1);
  return product ^ product >>> 15;
}
