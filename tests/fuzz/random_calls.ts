// Random calls of any command, generated from its definition: mostly valid, with boundary values,
// and some malformed.
import type { Command } from "../../src/commands/command.ts";
import type { CommandArgument } from "../../src/commands/command_syntax.ts";
import { COMMANDS } from "../../src/commands/table.ts";
import {
  type Chooser,
  generateCall,
  KEY_TYPES,
  type KeyType,
  sampleCall,
} from "../support/data/sample_calls.ts";
import type { Random } from "../support/store/store_access.ts";

/** The commands that break an invariant by design. The matrix and the contract tests cover them. */
const EXCLUDED = new RegExp(`^(?:${
  [
    // They reach the bystander keys.
    "flushall|swapdb|select",
    // They have no reply, several, or a late one.
    "[ps]?(?:un)?subscribe|monitor|client\\|(?:reply|replay|pause)|debug\\|sleep|wait|waitaof",
    // They end the connection or change its protocol. The fuzzer uses MULTI and EXEC itself.
    "quit|sync|shutdown|reset|hello|client\\|kill|multi|exec|discard",
  ].join("|")
})$`);
export const FUZZED: readonly Command[] = COMMANDS.all.filter(({ name }) => !EXCLUDED.test(name));

const words = (text: string) => text.split(" ");
const SMALL_NUMBERS = words("0 1 1 1 2 2 3 5 10 100 -1 -1 -2");
const BOUNDARY_NUMBERS = [
  ...[7, 8, 15, 16, 31, 32, 48, 53, 63, 64].flatMap((bits) =>
    [-1n, 0n, 1n].flatMap((step) => [2n ** BigInt(bits) + step, -(2n ** BigInt(bits)) + step])
  ).map(String),
  ...words("-0 +1 01 0x10 1e3 1.5 -0.5 1e308 -1e308 1e309 5e-324 inf -inf nan 1e 1_0 180 85.06"),
];
const WORDS = [
  ...words("a b c 1 2 1 2 * $ . - + > (1 [a (b 0-0 0-1 1-1 2-* ~ = # a* [a- \\ {a} m km"),
  ...words('18446744073709551615-18446744073709551615 u8 i64 u64 #1 {"a":[1]} [[ null AND NOT'),
  ...words("hash* hash*->1 nosort TAG NUMERIC TEXT PREFIX @a:{b} \0 \xff\xfe \r\n 12345678"),
];
/**
 * Just above the lengths at which the store changes a value's representation, or reaches a limit.
 */
const LENGTHS = [0, 0, 0, 65, 256, 1025, 8001, 8109, 15_361, 16_385, 32_769, 66_000];
const BLOCK_LENGTH = 459_000;
const SCRIPTS = [
  "return redis.call('set', KEYS[1], ARGV[1])",
  "return redis.call('set', string.rep('k', 40000), 1)",
  "redis.call('incr', 'string0') error({err = ARGV[1]})",
  "return {KEYS, ARGV, {map = {a = 1}}, {double = 1.5}, {big_number = '012'}, {ok = ARGV[1]}}",
  "local t = {} t[1] = t return t",
  ...[34, 200, 5000].map((depth) => `local t = {} for i = 1, ${depth} do t = {t} end return t`),
];
const TYPES = Object.keys(KEY_TYPES) as KeyType[];
export const KEYS_PER_TYPE = 2;
/** The arguments of a call with very many. */
const MANY_ARGUMENTS = 200_000;

export class RandomCalls implements Chooser {
  readonly #random: Random;
  /** Whether the call being generated repeats an argument very often. Its values are then short. */
  #isHuge = false;

  constructor(random: Random, readonly commands = FUZZED) {
    this.#random = random;
  }

  next(): string[] {
    let command = this.pick(this.commands);
    // The reply of COMMAND takes as long as a hundred other calls.
    while (command.name.startsWith("command") && !this.oneIn(20)) {
      command = this.pick(this.commands);
    }
    this.#isHuge = false;
    const generated = this.oneIn(5) ? sampleCall(command) : generateCall(command, this);
    const call = generated.map((word) => typeof word === "string" ? word : this.#key(word.key));
    const nameWords = command.name.split("|").length;
    while (this.oneIn(5)) this.#mutate(call, nameWords);
    return call;
  }

  includes(): boolean {
    return this.oneIn(3);
  }

  repetitions(): number {
    if (this.#isHuge) return 1;
    if (this.oneIn(100)) return this.#random.below(600);
    this.#isHuge = this.oneIn(20_000);
    return this.#isHuge ? MANY_ARGUMENTS : 1 + this.#random.below(3);
  }

  alternative(choices: readonly CommandArgument[]): CommandArgument {
    return this.pick(choices);
  }

  value({ name, type }: CommandArgument): string {
    if (name === "script" && !this.#isHuge) return this.pick(SCRIPTS);
    if (this.oneIn(12)) return this.#anyValue();
    if (type === "unix-time") return this.pick(["1", "4102444800", "4102444800000"]);
    if (type === "integer" || type === "double") {
      return this.pick(this.oneIn(5) ? BOUNDARY_NUMBERS : SMALL_NUMBERS);
    }
    if (this.oneIn(4)) return String(this.#random.below(this.#isHuge ? MANY_ARGUMENTS : 1000));
    return this.pick(this.oneIn(2) ? SMALL_NUMBERS : WORDS);
  }

  oneIn(count: number): boolean {
    return this.#random.below(count) === 0;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)];
  }

  #key(type: KeyType): string {
    if (this.oneIn(40)) return this.#anyValue();
    return `${this.oneIn(12) ? this.pick(TYPES) : type}${this.#random.below(KEYS_PER_TYPE)}`;
  }

  #anyValue(): string {
    if (this.#isHuge || !this.oneIn(3)) return this.pick(this.oneIn(2) ? WORDS : BOUNDARY_NUMBERS);
    const length = this.oneIn(100) ? BLOCK_LENGTH : this.pick(LENGTHS);
    return this.pick(["x", "1", "*"]).repeat(length > 0 && this.oneIn(2) ? length - 1 : length);
  }

  /** Removes, replaces, inserts or repeats one argument. */
  #mutate(call: string[], nameWords: number): void {
    const at = nameWords + this.#random.below(call.length - nameWords + 1);
    const inserted = this.pick([[], [this.#anyValue()], [this.pick(call)]]);
    call.splice(at, inserted.length === 0 ? 1 : this.#random.below(2), ...inserted);
  }
}
