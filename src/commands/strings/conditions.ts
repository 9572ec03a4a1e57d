// Conditions on a string's current value, for compare-and-set and compare-and-delete: SET IFEQ,
// DELEX, DELIFEQ, DIGEST.
import { Xxh3, xxh3Hex } from "../../bytes/xxh3.ts";
import { comparisonTooLong, wrongArity } from "../../protocol/error_replies.ts";
import { COMPARE_BYTES_MAX } from "../../limits.ts";
import { TYPE_STRING } from "../../store/store.ts";
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { endLease } from "../leases/lease_end.ts";
import { scanString } from "./string_scan.ts";

export interface ValueCondition {
  readonly word: string;
  /** Compares the value's digest instead of the value. */
  readonly isDigest: boolean;
  /** True if the condition requires equality, false if it requires inequality. */
  readonly wantsEqual: boolean;
}

const CONDITIONS: readonly ValueCondition[] = [
  { word: "IFEQ", isDigest: false, wantsEqual: true },
  { word: "IFNE", isDigest: false, wantsEqual: false },
  { word: "IFDEQ", isDigest: true, wantsEqual: true },
  { word: "IFDNE", isDigest: true, wantsEqual: false },
];
const DIGEST_DIGITS = 16;

/** Returns the condition that argument `index` names, or null. */
export function valueCondition(c: CommandContext, index: number): ValueCondition | null {
  for (const condition of CONDITIONS) if (c.argIs(index, condition.word)) return condition;
  return null;
}

/** Whether an argument from `from` on names a condition. */
export function hasValueCondition(c: CommandContext, from: number): boolean {
  for (let i = from; i < c.argCount; i++) if (valueCondition(c, i) !== null) return true;
  return false;
}

/** Returns the error text if the operand at argument `index` is invalid, otherwise null. */
export function operandError(
  c: CommandContext,
  { word, isDigest }: ValueCondition,
  index: number,
): string | null {
  const length = c.argLength(index);
  if (!isDigest) return length > COMPARE_BYTES_MAX ? comparisonTooLong(word) : null;
  return length === DIGEST_DIGITS
    ? null
    : `ERR must be exactly ${DIGEST_DIGITS} hexadecimal characters`;
}

/** Evaluates the condition against the current string, which must be open for reading. */
export function isConditionMet(
  c: CommandContext,
  { isDigest, wantsEqual }: ValueCondition,
  index: number,
): boolean {
  if (!isDigest) return c.valueEquals(index) === wantsEqual;
  const digest = xxh3Hex(c.value);
  return (digest === c.argText(index).toLowerCase()) === wantsEqual;
}

function deleteIf(c: CommandContext, condition: ValueCondition, index: number): void {
  const error = operandError(c, condition, index);
  if (error !== null) return c.reply.error(error);
  if (c.openRead() < 0) return;
  const isMet = isConditionMet(c, condition, index);
  if (isMet) c.remove(1);
  c.reply.integer(isMet ? 1 : 0);
}

/** DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] */
function delex(c: CommandContext): void {
  if (c.argCount !== 2 && c.argCount !== 4) return c.reply.error(wrongArity("delex"));
  if (c.findForWrite(1) === 0) {
    if (c.argCount === 2) endLease(c, 1);
    return c.reply.integer(0);
  }
  if (c.argCount === 2) {
    c.remove(1);
    return c.reply.integer(1);
  }
  if (c.type !== TYPE_STRING) {
    return c.reply.error("ERR Key should be of string type if conditions are specified");
  }
  const condition = valueCondition(c, 2);
  if (condition === null) c.reply.error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
  else deleteIf(c, condition, 3);
}

/** DELIFEQ key value */
function delifeq(c: CommandContext): void {
  if (c.findForWrite(1) === 0) c.reply.integer(0);
  else if (c.requireString()) deleteIf(c, CONDITIONS[0], 2);
}

/** DIGEST key */
function digest(c: CommandContext): void {
  if (c.find(1) === 0) return c.reply.nil();
  if (!c.requireString()) return;
  scanString(c, (value) => {
    const hash = new Xxh3(value);
    return { step: () => hash.step(), finish: (reply) => reply.bulkText(hash.hex) };
  });
}

export const CONDITION_COMMANDS = defineCommands("string", [
  {
    name: "delex",
    syntax: "key [condition(IFEQ=ifeq-value | IFNE=ifne-value | IFDEQ=ifdeq-digest | " +
      "IFDNE=ifdne-digest)]",
    keys: [
      keyAt(
        1,
        "RW delete variable_flags",
        ({ argCount }) => argCount > 2 ? "RW delete" : "RM delete",
      ),
    ],
    kind: CHANGE,
    flags: ["fast", "small_effects"],
    since: "8.4.0",
    complexity: "O(1)",
    summary: "Delete a key, optionally depending on its value or digest",
    comparesValue: (c) => hasValueCondition(c, 2),
    run: delex,
  },
  {
    name: "delifeq",
    syntax: "key value",
    keys: [keyAt(1, "RM delete")],
    kind: CHANGE,
    flags: ["fast", "small_effects"],
    family: "delete",
    since: "9.0.0",
    complexity: "O(1)",
    summary: "Delete a key if it has the given value",
    comparesValue: () => true,
    run: delifeq,
  },
  {
    name: "digest",
    syntax: "key",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["fast", "slow"],
    since: "8.4.0",
    complexity: "O(N) for a value of N bytes",
    summary: "Return the XXH3 hash of a string",
    run: digest,
  },
]);
