// Sequences of calls generated from Redis's COMMAND DOCS. Their results do not depend on chance or
// on timing.
import type { CommandArgument } from "../../src/commands/command_syntax.ts";
import { type Chooser, generateWords, type KeyType } from "../support/data/sample_calls.ts";
import type { Random } from "../support/store/store_access.ts";
import type { DocumentedCommand } from "./documented_commands.ts";

const words = (text: string) => text.split(" ");

export const DATA_GROUPS = words(
  "string generic hash list set sorted-set stream bitmap geo hyperloglog",
);
/** These commands block or expose server internals. The fixed calls cover them. */
export const NOT_GENERATED = /^(?:wait|waitaof|dump|object.*|xinfo|xgroup)$/;

/** The stream's last ID is far in the future, so that `*` yields the same IDs on both servers. */
const FIXTURES: Readonly<Record<string, readonly string[]>> = {
  string: ["SET KEY 1"],
  hash: ["HSET KEY a 1 b 2 c x", "HEXPIRE KEY 500000 FIELDS 1 b"],
  list: ["RPUSH KEY a b 1 a 2"],
  set: ["SADD KEY a b 1"],
  zset: ["ZADD KEY 0.95 a 2 b 2 c 3 1"],
  geo: ["GEOADD KEY 1 1 a 2 2.5 b 1.2 3 c"],
  hll: ["PFADD KEY a b"],
  stream: [
    ...words("1-1 2-0 3-0 5-0 10-0").map((id) => `XADD KEY ${id} a ${id}`),
    "XGROUP CREATE KEY g 0",
    "XREADGROUP GROUP g a COUNT 3 STREAMS KEY >",
    "XSETID KEY 4102444800000-0",
  ],
};
const TYPES = Object.keys(FIXTURES);
export const KEYS: readonly string[] = TYPES.flatMap((type) => [`${type}0`, `${type}1`]);

const INTEGERS = words("0 1 1 1 2 2 3 5 10 100 -1 -1 -2");
const DOUBLES = words("0 1 2 2.5 0.95 -1.5 1e-7 0.1 1e17 1e21 3 100 1000 inf -inf");
const TEXTS = words("a a b b c 1 2 x 10 0.5");
const IDS = words("0 1-1 1-1 2 2-0 3 3-0 5 10 4102444800000-1 4102444800001 7-*");
const BOUNDS = words("0 1 2 -1 (1 (2 -inf +inf - + [a (b [c");
const ODD = [
  ...words("-0 +1 01 1e3 1.5 nan 1e 1_0 * $ - + > ( [ ~ = # a* 2147483648 9223372036854775808"),
  "",
  "x".repeat(70),
];
/** Values by argument name, for arguments whose type is not specific enough. */
const BY_NAME: readonly (readonly [name: RegExp, values: readonly string[]])[] = [
  [/^(?:seconds|milliseconds)$/, words("200000 300000 900000000 0 -1")],
  [/^unix-time/, words("1 4102444800 4102444800000")],
  [/^group(?:name)?$/, words("g g g h")],
  [/^(?:min-idle-time|ms)$/, words("0 0 900000000")],
  [/^(?:min|max)$/, BOUNDS],
  [/^(?:last-id|lastid|max-deleted-id|threshold)$/, [...IDS, "1", "2", "4"]],
  [/^stream-id$/, words("4102444800000-1 4102444800000-2 4")],
  [/^(?:lower|upper)bound$/, [...INTEGERS, ...DOUBLES]],
  [/^encoding$/, words("u8 i8 u4 i64 u63 i5")],
  [/digest$/, words("65cd25028f98f158 65CD25028F98F158 0123456789abcdef")],
  [/pattern$/, words("* a* [a-b] # hash*->a string* nosort")],
  [/^type$/, words("string hash zset none")],
  [/^cursor$/, ["0"]],
];
const TIMED = /^(?:h?p?expire|p?setex|restore|xclaim|xautoclaim)$/;
const TTL_STEP = 4999;
const TIME_OPTION = /^(?:ex|px|claim|idle|idmp-duration)$/i;

export class CallGenerator implements Chooser {
  #command!: DocumentedCommand;

  constructor(readonly commands: readonly DocumentedCommand[], readonly random: Random) {}

  /** Creates the first key of each type, and the second one of some. */
  setUp(): string[][] {
    const keys = KEYS.filter((key) => key.endsWith("0") || this.#oneIn(2));
    return keys.flatMap((key) =>
      FIXTURES[key.slice(0, -1)].map((line) => words(line.replaceAll("KEY", key)))
    );
  }

  /** Mostly calls of one group, so that they act on each other's results. */
  sequence(count: number): string[][] {
    const { group } = this.pick(this.commands),
      own = this.commands.filter((each) => each.group === group);
    return Array.from(
      { length: count },
      (_, place) => this.#call(this.pick(this.#oneIn(5) ? this.commands : own), place),
    );
  }

  #call(command: DocumentedCommand, place: number): string[] {
    const { name, group, syntax } = this.#command = command;
    const call = generateWords(name, group, syntax, this)
      .map((word) => typeof word === "string" ? word : this.#key(word.key));
    const first = name.split("|").length;
    while (this.#oneIn(8)) {
      const at = first + this.random.below(call.length - first + 1);
      const inserted = this.pick([[], [this.pick(ODD)], [this.pick(call)]]);
      call.splice(at, inserted.length === 0 ? 1 : this.random.below(2), ...inserted);
    }
    // With GET, Redis sends two replies for a malformed digest.
    if (name === "set" && call.some((word, i) => /^IFD/.test(word) && call[i + 1]?.length !== 16)) {
      for (const [i, word] of call.entries()) if (word === "GET") call[i] = "KEEPTTL";
    }
    // With BY and ALPHA, the order of equal weights is undefined.
    if (call.includes("BY")) call.forEach((word, i) => call[i] = word === "ALPHA" ? "ASC" : word);
    // A short TTL or idle time would elapse during a different call on each server.
    const timeAt = TIMED.test(name) ? name[0] === "x" ? 4 : 2 : -1;
    return call.map((word, i) => {
      const isTime = i === timeAt || TIME_OPTION.test(call[i - 1] ?? "");
      if (!isTime || !/^[1-9]\d{0,8}$/.test(word)) return word;
      // Between equal TTLs, GT and LT would depend on whether a millisecond has passed.
      return String((word.length < 5 ? 50_000 : Number(word)) + place * TTL_STEP);
    });
  }

  #key(type: KeyType): string {
    const isAny = this.#oneIn(12) || this.#command.group === "generic";
    return `${isAny ? this.pick(TYPES) : type}${this.#oneIn(3) ? 1 : 0}`;
  }

  includes(): boolean {
    return this.#oneIn(3);
  }

  repetitions(): number {
    return this.#command.name.startsWith("xread") ? 1 : 1 + this.random.below(3);
  }

  alternative(choices: readonly CommandArgument[]): CommandArgument {
    return this.pick(choices);
  }

  value({ name, type }: CommandArgument): string {
    const command = this.#command;
    if (this.#oneIn(40)) return this.pick(ODD);
    if (command.group === "stream" && /^(?:id|start|end)$/i.test(name)) {
      const signs = name.length > 2
        ? words("- + (2")
        : command.name.startsWith("xread")
        ? words("> > + $")
        : [];
      return this.pick(signs.length > 0 && !this.#oneIn(3) ? signs : IDS);
    }
    const named = BY_NAME.find(([pattern]) => pattern.test(name))?.[1];
    if (command.name === "zrange" && /^(?:start|stop)$/.test(name)) return this.pick(BOUNDS);
    return this.pick(
      named ?? (type === "integer" ? INTEGERS : type === "double" ? DOUBLES : TEXTS),
    );
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)];
  }

  #oneIn(count: number): boolean {
    return this.random.below(count) === 0;
  }
}

/** Calls that read everything that a sequence may have changed. */
export const FINAL_READS: readonly string[][] = KEYS.flatMap((key) => {
  const read = {
    string: "GET KEY",
    hash: "HGETALL KEY",
    list: "LRANGE KEY 0 -1",
    set: "SMEMBERS KEY",
    hll: "PFCOUNT KEY",
    stream: "XINFO STREAM KEY FULL",
  }[key.slice(0, -1)] ?? "ZRANGE KEY 0 -1 WITHSCORES";
  return [words(read.replace("KEY", key)), ["PTTL", key]];
});
