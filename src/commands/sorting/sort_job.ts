// One SORT at work, in short steps: first it reads, then it sorts. It holds a lock for a slice of reading at most.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "../context/context.ts";
import { SortReader } from "./sort_reader.ts";
import type { SortRequest } from "./sort_request.ts";
import { Sorter } from "./sorter.ts";
import { ValueLookup } from "./value_lookup.ts";
import { SORTED_BYTES_MAX, SORTED_VALUES_BYTES_MIN } from "../../limits.ts";

/** A short list takes no more: one to read, to weigh and to order, one or two for what GET names, and those that say so. */
const STEPS_AT_ONCE = 8;

export class SortJob {
  /** Why there is no result; null: `sorted` has it, once `step()` gives true. */
  problem: string | null = null;
  readonly reader: SortReader;
  readonly lookup: ValueLookup;
  readonly #valuesBytesMax: number;
  #sorter: Sorter | null = null;

  constructor(c: CommandContext, readonly request: SortRequest) {
    const { maxmemoryBytes } = c.services.settings;
    this.#valuesBytesMax = Math.min(
      SORTED_BYTES_MAX,
      Math.max(SORTED_VALUES_BYTES_MIN, maxmemoryBytes),
    );
    this.reader = new SortReader(c, request);
    this.lookup = new ValueLookup(c.store, c.session.database, c.nowMs, c.readClock);
  }

  /** Does all of the work of a short list: to wait for another turn would take longer. */
  begin(): void {
    for (let steps = 0; steps < STEPS_AT_ONCE && !this.step(); steps++);
  }

  get sorted(): Sorter {
    return this.#sorter!;
  }

  /** Does a part of the work; true: it is done. */
  step(): boolean {
    if (this.problem !== null) return true;
    if (this.#sorter === null) {
      if (!this.reader.step()) return false;
      const { result } = this.reader;
      if (typeof result === "string") this.problem = result;
      else this.#sorter = new Sorter(this.request, result, this.lookup, this.#valuesBytesMax);
      return false;
    }
    const isDone = this.#sorter.step();
    this.problem = this.#sorter.problem;
    return isDone;
  }

  replyTo(reply: ReplyWriter, bytesMax: number): void {
    if (this.problem !== null) reply.error(this.problem);
    else this.sorted.replyTo(reply, bytesMax);
  }
}
