// The regular expressions of JSONPath filters. Compilation cannot be interrupted, so a pattern's
// size is estimated from its text first. Compiled patterns are cached within a memory budget.
import { RE2JS, RE2JSException } from "re2js";
import {
  JSON_PATTERN_CACHE_BYTES,
  JSON_PATTERN_LENGTH_MAX,
  JSON_PATTERN_SIZE_MAX,
} from "../limits.ts";
import { JsonError } from "./json_node.ts";
import type { StepCounter } from "./path_selection.ts";

const CLASS = String.raw`\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*\]`;
const ESCAPE = String.raw`\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\[pP].|\\.`;
const REPETITION = String.raw`\{(0|[1-9]\d*)(?:,(0|[1-9]\d*)?)?\}`;
/** A change of flags, such as `(?i)`, is neither a group nor an operand. */
const FLAGS = String.raw`(\(\?[imsU-]*\))`;
const TOKEN = new RegExp(`${REPETITION}|${FLAGS}|\\(\\?:|${CLASS}|${ESCAPE}|.`, "gsu");
const UNICODE_CLASS = /\\[pP]/g;
const IGNORES_CASE = /\(\?[msU]*i/;
const RANGE_END = /-(?:\\x\{([\da-fA-F]+)\}|([^\0-\x7f]))/gu;
/**
 * The number of instructions charged for a class such as `\pL`. It has hundreds of ranges, which
 * may be copied for each repetition.
 */
const UNICODE_CLASS_SIZE = 16;
/** Case folding this many code points takes as long as compiling one instruction. */
const FOLDED_PER_INSTRUCTION = 16;

/**
 * The heap bytes, and the path evaluation steps, charged for compiling each instruction and each
 * pattern.
 */
const INSTRUCTION_BYTES = 400, PATTERN_BYTES = 4096;
const INSTRUCTION_STEPS = 20, PATTERN_STEPS = 200;
/**
 * While matching, re2js adds up to one automaton state per character, and keeps up to 8 MiB of them
 * per pattern.
 */
const STATE_BYTES = 256, STATE_BYTES_PER_INSTRUCTION = 24, STATES_BYTES_MAX = 8 * 2 ** 20;
const STATE_BYTES_PER_UNICODE_CLASS = 16_384;

interface CompiledPattern {
  readonly program: RE2JS;
  /** An upper bound on the size of one state of the pattern's automaton. */
  readonly stateBytes: number;
}

/** The compiled patterns by their source, with null for an invalid pattern. */
const cache = new Map<string, CompiledPattern | null>();
/** An upper bound on the memory of the cached patterns. */
let cachedBytes = 0;

/** A `PatternMatcher`. Throws a JsonError if the pattern is too large. */
export function matchesPattern(
  source: string,
  text: string,
  isAnchored: boolean,
  steps: StepCounter,
): boolean {
  let pattern = cache.get(source);
  if (pattern === undefined) cache.set(source, pattern = compile(source, steps));
  let isMatch = false;
  if (pattern !== null) {
    const { program, stateBytes } = pattern, characters = text.length + 3;
    steps.spend(program.programSize() * characters / 4, 0);
    isMatch = isAnchored ? program.matches(text) : program.test(text);
    cachedBytes += Math.min(STATES_BYTES_MAX, characters * stateBytes);
  }
  if (cachedBytes > JSON_PATTERN_CACHE_BYTES) {
    cache.clear();
    cachedBytes = 0;
  }
  return isMatch;
}

function compile(source: string, steps: StepCounter): CompiledPattern | null {
  if (source.length > JSON_PATTERN_LENGTH_MAX) {
    throw new JsonError(`ERR the pattern is longer than ${JSON_PATTERN_LENGTH_MAX} characters`);
  }
  const size = patternSize(source);
  if (size > JSON_PATTERN_SIZE_MAX) {
    throw new JsonError(
      `ERR the pattern is too large: it expands to more than ${JSON_PATTERN_SIZE_MAX} instructions`,
    );
  }
  steps.spend(PATTERN_STEPS + size * INSTRUCTION_STEPS, 0);
  cachedBytes += PATTERN_BYTES + size * INSTRUCTION_BYTES;
  try {
    const program = RE2JS.compile(source);
    const stateBytes = STATE_BYTES + program.programSize() * STATE_BYTES_PER_INSTRUCTION +
      (source.match(UNICODE_CLASS) === null ? source.length * 16 : STATE_BYTES_PER_UNICODE_CLASS);
    return { program, stateBytes };
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error;
    return null;
  }
}

/** An upper bound on the instructions of a pattern, with its counted repetitions written out. */
export function patternSize(source: string): number {
  const ignoresCase = IGNORES_CASE.test(source), groupStarts: number[] = [];
  // `operand` is the size of what a repetition would apply to.
  let size = 3, operand = 0, folded = 0;
  for (const [token, min, max, flags] of source.matchAll(TOKEN)) {
    const before = size;
    if (flags !== undefined || token === "\\Q\\E") continue;
    if (min !== undefined) {
      // re2js rejects counts above 1,000.
      const count = Math.min(1000, Math.max(1, Number(max ?? min)));
      size += (operand + 1) * count + 1 - operand;
      operand += size - before;
    } else if ("*+?".includes(token)) {
      size += 2;
      operand += 2;
    } else if (token[0] === "(") {
      groupStarts.push(size);
      size += 3;
      operand = 0;
    } else if (token === ")") operand = size - (groupStarts.pop() ?? 0);
    else {
      size += operand = operandSize(token);
      if (ignoresCase && token[0] === "[") folded += foldedCodePoints(token);
    }
  }
  return size + Math.ceil(folded / FOLDED_PER_INSTRUCTION);
}

function operandSize(token: string): number {
  if (token.startsWith("\\Q")) return token.length;
  // An alternative may be empty, which takes an instruction too.
  if (token === "|") return 2;
  return 1 + (token.match(UNICODE_CLASS)?.length ?? 0) * UNICODE_CLASS_SIZE;
}

/**
 * Returns an upper bound on the code points that case folding visits in a character class. Only
 * ranges that end beyond ASCII count.
 */
function foldedCodePoints(characterClass: string): number {
  let count = 0;
  for (const [, hex, character] of characterClass.matchAll(RANGE_END)) {
    // No code point above U+1FFFF has a case.
    count += Math.min(0x1ffff, hex === undefined ? character.codePointAt(0)! : parseInt(hex, 16));
  }
  return count;
}
