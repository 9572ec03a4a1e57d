// The primaries of a cluster's groups, as one command on a table asks them. A request follows a slot
// that moves and a failover, so each is safe to repeat. Every method throws a `TableError`.
import { latin1 } from "../../bytes/latin1.ts";
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { slotOf } from "../../bytes/slots.ts";
import { TABLE_PREFIX } from "../../config/table_prefix.ts";
import type { SlotRoutes } from "../../process/slot_routes.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import type { Session } from "../../session.ts";
import { TableError } from "../../tables/table_error.ts";
import type { CommandContext } from "../context/context.ts";
import type { RowPart } from "../rows/row_output.ts";
import type { KeyOwners, ShardGroups } from "../services.ts";
import type { KeyWords } from "./key_words.ts";
import type { PageCounts, PageSet } from "./page_set.ts";
import { argumentsOf, type Operation, partArguments } from "./table_part.ts";

/** An owner checks or deletes its share of this many pages without yielding. */
const ROUND_PAGES = 2048;
const SCANNED_KEYS = "50000";
const DOLLAR = 36;
const MINUS = 45;

export class TableGroups {
  readonly #routes: SlotRoutes;
  readonly #groups: ShardGroups;
  readonly #session: Session;
  readonly #level: number;
  #owners: KeyOwners | null = null;

  constructor({ services, session }: CommandContext, level: number) {
    this.#routes = services.cluster!.slots;
    this.#groups = services.shardGroups!;
    this.#session = session;
    this.#level = level;
  }

  get areSeveral(): boolean {
    return this.#routes.isShared;
  }

  /** Sends each owner of `slots` the command for the indexes of its own, and returns the replies. */
  async ask(
    slots: readonly number[],
    argumentsFor: (indexes: readonly number[]) => Uint8Array[],
  ): Promise<RowPart[]> {
    const parts: RowPart[] = [];
    this.#owners ??= this.#groups.ownersAt(this.#session, this.#level);
    const failure = await this.#owners.read(
      slots,
      argumentsFor,
      (reply, indexes) => parts.push({ reply, indexes }),
    );
    if (failure !== null) throw TableError.of(failure);
    return parts;
  }

  /**
   * Sends the owners of the keys' pages an operation on those keys. With `hasManifest`, the owner of
   * the manifest gets a part too, whose last index is `keys.count`. The keys must not change meanwhile.
   */
  askForKeys(
    operation: Operation,
    pages: PageSet,
    keys: KeyWords,
    hasManifest: boolean,
    ...payload: readonly Int32Array[]
  ): Promise<RowPart[]> {
    const { scheme } = pages;
    const { places, count } = keys;
    const slots: number[] = [];
    for (let row = 0; row < count; row++) {
      slots.push(pages.hashSlotOf(places[row] >> scheme.binBits));
    }
    if (hasManifest) slots.push(slotOf(argumentsOf(pages.name)[0]));
    return this.ask(slots, (indexes) => {
      const isOwner = indexes.at(-1) === count;
      const own = keys.pick(isOwner ? indexes.slice(0, -1) : indexes);
      const words = [...own.toPayload(), ...payload];
      return partArguments(operation, pages, isOwner, picked(slots, indexes), words);
    });
  }

  /** Returns a string, or null if there is none. */
  *copyOf(key: string): WaitingWork<Uint8Array | null> {
    const command = argumentsOf("GET", key);
    const [{ reply }] = yield* resultOf(this.ask([slotOf(command[1])], () => command));
    return nextString(new ReplyCursor(reply));
  }

  *countPages(pages: PageSet): WaitingWork<PageCounts> {
    const counts = { badCount: 0, erasedCount: 0 };
    for (const numbers of roundsOf(pages.scheme.pageCount)) {
      const slots = numbers.map((page) => pages.hashSlotOf(page));
      const argumentsFor = (indexes: readonly number[]): Uint8Array[] =>
        partArguments("CHECK", pages, false, picked(slots, indexes), [picked(numbers, indexes)]);
      for (const { reply } of yield* resultOf(this.ask(slots, argumentsFor))) {
        const cursor = new ReplyCursor(reply);
        cursor.skipLine();
        counts.badCount += nextInteger(cursor);
        counts.erasedCount += nextInteger(cursor);
      }
    }
    return counts;
  }

  *deletePages(prefix: string, pageCount: number): WaitingWork {
    for (const numbers of roundsOf(pageCount)) yield* this.delete(numbers.map((it) => prefix + it));
  }

  *delete(keys: readonly string[]): WaitingWork {
    const [name, ...words] = argumentsOf("DEL", ...keys);
    const slots = words.map((word) => slotOf(word));
    yield* resultOf(this.ask(slots, (indexes) => [name, ...indexes.map((i) => words[i])]));
  }

  /** Runs a command on each group that has slots. */
  *askEach(...command: readonly string[]): WaitingWork {
    for (const group of this.#routes.owners) yield* this.#askGroup(group, command);
  }

  /** Returns the keys of all manifests and schemas. It starts again if slots have moved meanwhile. */
  *taggedKeys(): WaitingWork<Set<string>> {
    const keys = new Set<string>();
    const { version } = this.#routes;
    for (const group of this.#routes.owners) {
      let next = "0";
      do {
        const command = ["SCAN", next, "MATCH", `${TABLE_PREFIX}*}`, "COUNT", SCANNED_KEYS];
        const cursor = yield* this.#askGroup(group, command);
        cursor.skipLine();
        next = latin1(nextString(cursor)!);
        for (let left = nextInteger(cursor); left > 0; left--) {
          keys.add(latin1(nextString(cursor)!));
        }
      } while (next !== "0");
    }
    return this.#routes.version === version ? keys : yield* this.taggedKeys();
  }

  *#askGroup(group: number, command: readonly string[]): WaitingWork<ReplyCursor> {
    const asked = this.#groups.ask(this.#session, group, argumentsOf(...command), true);
    const reply = yield* resultOf(asked);
    if (reply[0] === MINUS) throw TableError.of(new ReplyCursor(reply, 1).text());
    return new ReplyCursor(reply);
  }
}

function* roundsOf(pageCount: number): Generator<number[]> {
  for (let first = 0; first < pageCount; first += ROUND_PAGES) {
    yield Array.from({ length: Math.min(ROUND_PAGES, pageCount - first) }, (_, i) => first + i);
  }
}

function picked(numbers: readonly number[], indexes: readonly number[]): Int32Array {
  const words = pooledWords(indexes.length);
  for (let i = 0; i < indexes.length; i++) words[i] = numbers[indexes[i]];
  return words;
}

/** Reads an integer, or the length of an array. */
function nextInteger(cursor: ReplyCursor): number {
  cursor.type();
  return cursor.number();
}

function nextString(cursor: ReplyCursor): Uint8Array | null {
  if (cursor.type() !== DOLLAR) return null;
  const length = cursor.number();
  const start = cursor.skip(length);
  return cursor.bytes.subarray(start, start + length);
}
