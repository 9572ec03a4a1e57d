// Handling of keys and stream names in a WAL or replication log that exceed the current limits.
//
// A name that the store cannot hold is replaced by a short one that depends only on its bytes, so
// every effect on it, in every replay and on every node, reaches the same key or consumer.
import { paddedCopy } from "../bytes/padded_copy.ts";
import { latin1 } from "../bytes/latin1.ts";
import { sha1Hex } from "../bytes/digest.ts";
import { slotOf } from "../bytes/slots.ts";
import { counted } from "../config/counted.ts";
import { KEY_BYTES_BOUND } from "../config/flags.ts";
import { type KeyRange, STREAM_NAME_BYTES_MAX } from "../store/store.ts";

/** The number of leading bytes of a long name that are kept in its replacement and in warnings. */
const PREFIX_BYTES = 40;
/** The number of names that are reported individually. */
const WARNINGS_MAX = 20;
const OPEN_BRACE = 0x7b;
const encoder = new TextEncoder();

export class LongNames {
  /** Receives one warning for each distinct name. */
  onWarning: (text: string) => void = () => {};
  readonly #warned = new Set<string>();
  readonly #tagsBySlot = new Map<number, string>();

  /** `keyBytesMax` is the value of --max-key-bytes. */
  constructor(readonly keyBytesMax: number) {}

  /**
   * Warns of a loaded key that exceeds --max-key-bytes. It is kept, but commands cannot name it.
   */
  reportAboveLimit(database: number, key: Uint8Array): void {
    this.#warn(
      `${describeKey(database, key)} exceeds --max-key-bytes ${this.keyBytesMax}: it is loaded ` +
        "and kept, but commands that name it are rejected until the limit is raised",
    );
  }

  /** Replaces a key longer than KEY_BYTES_BOUND with a shorter one in the same hash slot. */
  shortenKey(database: number, key: Uint8Array): Pick<KeyRange, "view" | "start" | "end"> {
    const brace = key.subarray(0, PREFIX_BYTES).indexOf(OPEN_BRACE);
    const short = shorten(key, brace < 0 ? PREFIX_BYTES : brace, this.#tagOf(slotOf(key)));
    this.#warn(
      `${describeKey(database, key)} exceeds the maximum of ${KEY_BYTES_BOUND}: ` +
        `it is renamed to ${quoted(short)}, with its value and TTL`,
    );
    return { view: paddedCopy(short), start: 0, end: short.length };
  }

  /** Returns the name under which a consumer group or consumer of the stream `key` is stored. */
  streamName(kind: "consumer group" | "consumer", name: Uint8Array, key: KeyRange): Uint8Array {
    if (name.length <= STREAM_NAME_BYTES_MAX) return name;
    const short = shorten(name, PREFIX_BYTES, ""), { view, start, end } = key;
    const stream = new Uint8Array(view.buffer, view.byteOffset + start, end - start);
    this.#warn(
      `a ${kind} name of ${name.length} bytes in ${describeKey(key.database, stream)} exceeds ` +
        `the maximum of ${STREAM_NAME_BYTES_MAX}: it is renamed to ${quoted(short)}, ` +
        "with its pending entries",
    );
    return short;
  }

  /** Returns a hash tag that maps to `slot`. Every slot has a numeric tag below 110,000. */
  #tagOf(slot: number): string {
    let tag = this.#tagsBySlot.get(slot);
    for (let number = 0; tag === undefined; number++) {
      if (slotOf(encoder.encode(String(number))) === slot) tag = `{${number}}`;
    }
    this.#tagsBySlot.set(slot, tag);
    return tag;
  }

  #warn(text: string): void {
    const warned = this.#warned;
    if (warned.size > WARNINGS_MAX || warned.has(text)) return;
    warned.add(text);
    this.onWarning(
      warned.size <= WARNINGS_MAX
        ? text
        : "more names exceed a limit: they are handled in the same way, without a warning each",
    );
  }
}

/** Returns `<prefix>~<SHA-1 of the name><suffix>`. */
function shorten(name: Uint8Array, prefixBytes: number, suffix: string): Uint8Array {
  const rest = encoder.encode(`~${sha1Hex(name)}${suffix}`);
  return Uint8Array.of(...name.subarray(0, prefixBytes), ...rest);
}

function describeKey(database: number, key: Uint8Array): string {
  const more = key.length > PREFIX_BYTES ? "..." : "";
  const prefix = quoted(key.subarray(0, PREFIX_BYTES));
  return `key ${prefix}${more} (${counted(key.length, "byte")}, database ${database})`;
}

/** Quotes bytes in the notation that redis-cli accepts. */
function quoted(bytes: Uint8Array): string {
  const escape = (char: string) => `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return `"${latin1(bytes).replace(/[^ -~]|["\\]/g, escape)}"`;
}
