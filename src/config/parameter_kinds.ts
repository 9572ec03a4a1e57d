// The interface of a CONFIG parameter, and constructors for its common kinds.
import type { FlagName } from "./flags.ts";
import type { LiveValue } from "./value_kinds.ts";

export interface Parameter {
  readonly name: string;
  /** All names of the setting, if it may have several. */
  readonly aliases?: readonly string[];
  readonly get: () => string;
  /** The value as lines of the config file, if it has parts that are set separately. */
  readonly parts?: () => string[];
  /**
   * The value in the flag's syntax, for CONFIG REWRITE, if that differs from `get()`. A repeatable
   * flag has one value per line.
   */
  readonly flagText?: () => string;
  /** The flag of the same setting, if it can change at run time. */
  readonly flag?: FlagName;
  /** Applies `text`, or changes nothing and returns why. Absent if the parameter is immutable. */
  readonly set?: (text: string) => string | null;
  /** Set for free text, in which quotes, dashes and spaces are significant. */
  readonly isFree?: true;
  /** Whether `set()` accepts only the current value. */
  readonly hasOneValue?: true;
}

/** A numeric parameter. `apply` returns a reason if it rejects the value. */
export function changeable(
  name: string,
  live: LiveValue,
  get: () => number,
  apply: (value: number) => string | void,
): Parameter {
  return exactlyChangeable(name, live, get, (value) => apply(Number(value)));
}

/** Like `changeable()`, but `apply` gets a bigint if a number would be rounded. */
export function exactlyChangeable(
  name: string,
  { read, write }: LiveValue,
  get: () => number | bigint,
  apply: (value: number | bigint) => string | void,
): Parameter {
  return {
    name,
    get: () => write(get()),
    set: (text) => {
      const value = read(text);
      return typeof value === "string" ? value : apply(value) ?? null;
    },
  };
}

export function fixed(name: string, value: string | number): Parameter {
  const text = String(value);
  return { name, get: () => text };
}

/** A parameter that accepts only `value`, and rejects others with `refusal`. */
export function only(name: string, value: string, refusal: string): Parameter {
  return {
    name,
    get: () => value,
    set: (text) => text.toLowerCase() === value ? null : refusal,
    hasOneValue: true,
  };
}
