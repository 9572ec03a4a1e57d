// Copies of the elements and values of a SORT. A value may be missing.
import { grown } from "../../bytes/grown_array.ts";
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import { joinPieces, type PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { PackedStrings } from "../../keyspace/packed_strings.ts";

/** The most bytes that a double holds exactly. */
const PREFIX_BYTES = 6;
const NONE_ABSENT = new Uint8Array(0);

export class ValueTexts extends PackedStrings {
  /** 1 for each missing value. Values beyond the array's end are present. */
  #absent = NONE_ABSENT;

  addPieces(from: PiecewiseBytes, lengthBytes: number): void {
    this.append(joinPieces(from, 0, lengthBytes), 0, lengthBytes);
  }

  addAbsent(): void {
    if (this.count >= this.#absent.length) {
      this.#absent = grown(this.#absent, (this.count + 1) * 2, pooledBytes);
    }
    this.#absent[this.count] = 1;
    this.append(this.bytes, 0, 0);
  }

  isAbsent(index: number): boolean {
    return index < this.#absent.length && this.#absent[index] === 1;
  }

  /** Returns a number that is ordered like the value's first bytes, or −1 if it is missing. */
  prefixOf(index: number): number {
    if (this.isAbsent(index)) return -1;
    const { bytes } = this, start = this.startOf(index), end = this.endOf(index);
    let prefix = 0;
    for (let at = start; at < start + PREFIX_BYTES; at++) {
      prefix = prefix * 256 + (at < end ? bytes[at] : 0);
    }
    return prefix;
  }

  override clear(): void {
    super.clear();
    if (this.#absent !== NONE_ABSENT) this.#absent.fill(0);
  }
}
