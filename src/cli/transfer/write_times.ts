// The times at which a primary ran the writes of its replication stream. Redis 6.2 replicates
// relative TTLs, which count from these times.
//
// Each time is an upper bound, so no key expires too early. The primary logs a deletion when a key
// expires there.
import { textOf, type Words } from "./log_reader.ts";

/** Times are rounded up to this step, so that a busy stream needs few marks. */
const STEP_MS = 20;
/** Enough for 87 minutes of lag. Beyond that, the newest mark covers ever more writes. */
const MARKS_MAX = 1 << 18;

export class WriteTimes {
  /** All writes up to a mark's offset had run by its time. Offsets ascend. */
  readonly #marks: { readonly offset: number; readonly atMs: number }[] = [];

  /** Records that the stream had reached `offset` at `sourceMs` on the primary's clock. */
  note(offset: number, sourceMs: number): void {
    const marks = this.#marks, last = marks.at(-1), atMs = Math.ceil(sourceMs / STEP_MS) * STEP_MS;
    if (last !== undefined && offset <= last.offset) return;
    if (last?.atMs === atMs || marks.length === MARKS_MAX) marks.pop();
    marks.push({ offset, atMs });
  }

  /** Returns the time of the write that ends at `offset`, and forgets earlier writes. */
  advanceTo(offset: number): number {
    while (this.#marks[0].offset < offset) this.#marks.shift();
    return this.#marks[0].atMs;
  }
}

/** Replaces a relative TTL with an expiry time. `name` is the first word, in upper case. */
export function withAbsoluteTtl(name: string, words: Words, ranAtMs: number): Words {
  const timeOf = (index: number, isSeconds: boolean): string => {
    const ttlMs = Number(textOf(words[index])) * (isSeconds ? 1000 : 1);
    return String(Math.min(ranAtMs + ttlMs, Number.MAX_SAFE_INTEGER));
  };
  if (name === "EXPIRE" || name === "PEXPIRE") {
    return words.with(0, "PEXPIREAT").with(2, timeOf(2, name === "EXPIRE"));
  }
  if (name === "SETEX" || name === "PSETEX") {
    return ["SET", words[1], words[3], "PXAT", timeOf(2, name === "SETEX")];
  }
  if (name.startsWith("RESTORE") && textOf(words[2]) !== "0") {
    if (words.slice(4).some((word) => textOf(word) === "ABSTTL")) return words;
    return [...words.with(2, timeOf(2, false)), "ABSTTL"];
  }
  // Redis 6.2 rewrites every SET with a TTL so that the TTL is its only option.
  const unit = name === "SET" ? textOf(words[3]) : "";
  if (unit !== "EX" && unit !== "PX") return words;
  return words.with(3, "PXAT").with(4, timeOf(4, unit === "EX"));
}
