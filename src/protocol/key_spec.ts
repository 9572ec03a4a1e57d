// Describes which arguments of a command are keys, and finds them in a request.
//
// Locking, ACL checks, cluster routing, length limits and COMMAND GETKEYS all call
// `findArguments()`, so they cannot disagree. The same specifications locate channels, key prefixes
// and other names. Position 0 is the command's name.
import { grown } from "../bytes/grown_array.ts";
import { parseInteger } from "../bytes/number_format.ts";
import type { RequestBatch } from "./request_batch.ts";

/** The part of a batch that holds the arguments. */
export type ArgumentBytes = Pick<RequestBatch, "bytes" | "argStart" | "argEnd">;

/**
 * One command within a batch: `argCount` arguments, the name included, starting at index `first`.
 */
export interface Invocation {
  readonly batch: ArgumentBytes;
  readonly first: number;
  readonly argCount: number;
}

/** Every `step`th argument from `first` to `last`. A negative `last` counts from the end. */
export const RANGE = 0;
/** The argument at `first` is the number of keys that follow it. */
export const COUNTED = 1;
/**
 * The key is a value of the option `keyword`, in its last occurrence. The options start at argument
 * `first`, and `last` is the key's index among that option's values.
 */
export const OPTION = 2;
/** The first half of the arguments after the `keyword` option, as in XREAD. */
export const STREAMS = 3;
/** Keys that the command derives from a pattern, as SORT does. They cannot be found in advance. */
export const DERIVED = 4;

export interface KeySpec {
  readonly search: typeof RANGE | typeof COUNTED | typeof OPTION | typeof STREAMS | typeof DERIVED;
  /**
   * A prefix stands for every key that starts with it. A shard channel has a hash slot but is not a
   * key.
   */
  readonly target: "key" | "prefix" | "shard channel" | "name";
  readonly first: number;
  readonly last: number;
  readonly step: number;
  readonly keyword: string;
  /**
   * The options that take values, and how many each takes. The search skips those values, so that
   * none is mistaken for the keyword.
   */
  readonly options: readonly (readonly [name: string, values: number])[];
  /** Redis's key specification flags, separated by spaces: `RW access delete`. */
  readonly flags: string;
  /** Returns the flags for one invocation, if the command's options decide how the key is used. */
  readonly flagsFor: ((invocation: Invocation) => string) | null;
  /** False if COMMAND reports the position as unknown. */
  readonly isPositionListed: boolean;
}

function createSpec(fields: Partial<KeySpec>): KeySpec {
  return {
    search: RANGE,
    target: "key",
    first: 0,
    last: 0,
    step: 1,
    keyword: "",
    options: [],
    flags: "",
    flagsFor: null,
    isPositionListed: true,
    ...fields,
  };
}

/** One key at a fixed position. */
export function keyAt(position: number, flags: string, flagsFor?: KeySpec["flagsFor"]): KeySpec {
  return createSpec({ first: position, last: position, flags, flagsFor: flagsFor ?? null });
}

export function keyRange(first: number, last: number, flags: string, step = 1): KeySpec {
  return createSpec({ first, last, step, flags });
}

/** `numkeys key [key ...]`, with `numkeys` at `position`. */
export function countedKeys(position: number, flags: string, step = 1): KeySpec {
  return createSpec({ search: COUNTED, first: position, step, flags });
}

/**
 * Describes `keyword key` among the options that start at `first`. `options` must include
 * `keyword`.
 */
export function keyAfter(
  keyword: string,
  first: number,
  options: Readonly<Record<string, number>>,
  flags: string,
): KeySpec {
  return createSpec({ search: OPTION, keyword, first, options: Object.entries(options), flags });
}

/**
 * `STREAMS key [key ...] id [id ...]`. `first` is the earliest position of STREAMS in a valid call.
 */
export function streamKeys(
  first: number,
  options: Readonly<Record<string, number>>,
  flags: string,
): KeySpec {
  const fields = { first, last: -1, options: Object.entries(options), flags };
  return createSpec({ search: STREAMS, keyword: "STREAMS", ...fields });
}

export function derivedKeys(flags: string): KeySpec {
  return createSpec({ search: DERIVED, flags, isPositionListed: false });
}

export function keyPrefixes(first: number, last: number, flags: string): KeySpec {
  return createSpec({ target: "prefix", first, last, flags });
}

export function shardChannels(first: number, last: number): KeySpec {
  return createSpec({ target: "shard channel", first, last, flags: "not_key" });
}

/** Arguments that are not keys, such as channels or consumer names. */
export function nameRange(first: number, last: number = first): KeySpec {
  return createSpec({ target: "name", first, last });
}

/**
 * Describes an argument that is not a key and follows the option `keyword`. `value` is its index
 * among that option's values.
 */
export function nameAfter(
  keyword: string,
  value: number,
  options: Readonly<Record<string, number>>,
): KeySpec {
  return { ...keyAfter(keyword, 1, options, ""), target: "name", last: value };
}

/** The capacity of a new `ArgumentList`, and the largest that is kept for the next command. */
const POSITIONS_MIN = 64, POSITIONS_KEPT_MAX = 65_536;

/** The arguments that `findArguments()` found, in the order of the specifications. */
export class ArgumentList {
  count = 0;
  /** Positions within the command. */
  positions: Int32Array = new Int32Array(POSITIONS_MIN);
  /** For each position, the index of its specification. */
  specs: Uint8Array = new Uint8Array(POSITIONS_MIN);

  clear(): void {
    this.count = 0;
    if (this.positions.length <= POSITIONS_KEPT_MAX) return;
    this.positions = new Int32Array(POSITIONS_MIN);
    this.specs = new Uint8Array(POSITIONS_MIN);
  }

  addRange(spec: number, first: number, last: number, step: number): void {
    const needed = this.count + last - first + 1;
    if (needed > this.positions.length) this.#grow(needed);
    const { positions, specs } = this;
    let count = this.count;
    for (let position = first; position <= last; position += step) {
      positions[count] = position;
      specs[count++] = spec;
    }
    this.count = count;
  }

  #grow(needed: number): void {
    this.positions = grown(this.positions, needed * 2);
    this.specs = grown(this.specs, needed * 2);
  }
}

const found = new ArgumentList();

/**
 * Finds the arguments that `specs` describe. The result is valid until the next call. A malformed
 * call, such as one with a wrong key count, has no keys for that specification; its handler replies
 * with the error.
 */
export function findArguments(
  specs: readonly KeySpec[],
  batch: ArgumentBytes,
  first: number,
  argCount: number,
): ArgumentList {
  found.clear();
  for (let i = 0; i < specs.length; i++) {
    const spec = specs[i];
    if (spec.search === RANGE) {
      const last = spec.last < 0 ? argCount + spec.last : Math.min(spec.last, argCount - 1);
      found.addRange(i, spec.first, last, spec.step);
    } else if (spec.search === COUNTED) addCounted(i, spec, batch, first, argCount);
    else if (spec.search !== DERIVED) addAfterKeyword(i, spec, batch, first, argCount);
  }
  return found;
}

function addCounted(
  index: number,
  { first: position, step }: KeySpec,
  { bytes, argStart, argEnd }: ArgumentBytes,
  first: number,
  argCount: number,
): void {
  if (position >= argCount) return;
  const count = parseInteger(bytes, argStart[first + position], argEnd[first + position]);
  const last = position + 1 + (count - 1) * step;
  if (count > 0 && last < argCount) found.addRange(index, position + 1, last, step);
}

function addAfterKeyword(
  index: number,
  { search, keyword, first: optionsFrom, last, options }: KeySpec,
  batch: ArgumentBytes,
  first: number,
  argCount: number,
): void {
  let key = 0;
  for (let position = search === STREAMS ? 1 : optionsFrom; position < argCount - 1; position++) {
    if (isWord(batch, first + position, keyword)) {
      key = position + 1 + (search === OPTION ? last : 0);
      if (search === STREAMS) break;
    }
    position += valueCountOf(options, batch, first + position);
  }
  if (key === 0 || key >= argCount) return;
  const count = search === STREAMS ? (argCount - key) / 2 : 1;
  if (Number.isInteger(count)) found.addRange(index, key, key + count - 1, 1);
}

/** Returns how many values the option at argument `index` takes, or 0 if it is not listed. */
function valueCountOf(options: KeySpec["options"], batch: ArgumentBytes, index: number): number {
  for (let i = 0; i < options.length; i++) {
    if (isWord(batch, index, options[i][0])) return options[i][1];
  }
  return 0;
}

/**
 * Whether argument `index` of the batch equals `word`, which is upper-case ASCII, ignoring case.
 */
export function isWord(
  { bytes, argStart, argEnd }: ArgumentBytes,
  index: number,
  word: string,
): boolean {
  const start = argStart[index];
  if (argEnd[index] - start !== word.length) return false;
  for (let i = 0; i < word.length; i++) {
    let byte = bytes[start + i];
    if (byte >= 97 && byte <= 122) byte -= 32;
    if (byte !== word.charCodeAt(i)) return false;
  }
  return true;
}

/** The flags that apply to the keys of `spec` in one invocation. */
export function flagsOf(spec: KeySpec, invocation: Invocation): string {
  return spec.flagsFor === null ? spec.flags : spec.flagsFor(invocation);
}

/**
 * Returns a `secrets` function for a command definition that redacts all arguments from `position`
 * on.
 */
export function argumentsFrom(position: number): (invocation: Invocation) => number[] {
  return ({ argCount }) => Array.from({ length: argCount - position }, (_, i) => position + i);
}
