// The REDUCE functions of GROUPBY.
import { SearchError } from "../definition.ts";
import { compareValues, numberIn, type Row, textOf, type Value } from "./value.ts";
import type { Lookup } from "./expression.ts";

/** A reducer's state for one group. */
export interface Accumulator {
  add(row: Row): void;
  result(): Value;
}

interface Reducer {
  /** The minimum and maximum number of arguments. */
  readonly least: number;
  readonly most: number;
  /** Parses the arguments, and returns a function that creates an accumulator for each group. */
  readonly begin: (args: ReducerArguments) => () => Accumulator;
}

interface ReducerArguments {
  readonly words: readonly string[];
  column(at: number): (row: Row) => Value;
  /** Like `column()`, but without converting numbers, so that 64-bit integers stay exact. */
  stored(at: number): (row: Row) => Value;
  number(at: number): number;
}

const SAMPLE_MAX = 1000;

export const REDUCERS: Readonly<Record<string, Reducer>> = {
  COUNT: { least: 0, most: 0, begin: () => () => folding(0, (count) => count + 1) },
  COUNT_DISTINCT: distinctReducer((values) => values.length),
  // Exact here, although Redis only estimates it.
  COUNT_DISTINCTISH: distinctReducer((values) => values.length),
  TOLIST: distinctReducer((values) => values),
  SUM: numericReducer((numbers) => numbers.sum),
  MIN: extreme(-1),
  MAX: extreme(1),
  AVG: numericReducer((numbers) => numbers.count === 0 ? null : numbers.sum / numbers.count),
  STDDEV: numericReducer((numbers) =>
    numbers.count < 2 ? 0 : Math.sqrt(numbers.squares / (numbers.count - 1))
  ),
  QUANTILE: { least: 2, most: 3, begin: quantile },
  FIRST_VALUE: { least: 1, most: 4, begin: firstValue },
  RANDOM_SAMPLE: { least: 2, most: 2, begin: randomSample },
};

/** Parses a reducer and its arguments. Throws a SearchError if either is invalid. */
export function readReducer(
  name: string,
  words: readonly string[],
  lookup: Lookup,
): () => Accumulator {
  const reducer = Object.hasOwn(REDUCERS, name.toUpperCase()) && REDUCERS[name.toUpperCase()];
  if (!reducer) throw new SearchError(`ERR No such reducer: ${name}`);
  if (words.length < reducer.least || words.length > reducer.most) {
    throw new SearchError(`ERR Bad arguments for ${name}: wrong number of arguments`);
  }
  return reducer.begin({
    words,
    column(at) {
      const { index, isNumeric } = lookup(words[at].replace(/^@/, ""));
      return (row) => {
        const value = row[index] ?? null;
        if (!isNumeric) return value;
        const number = numberIn(value);
        return number === number ? number : null;
      };
    },
    stored(at) {
      const { index } = lookup(words[at].replace(/^@/, ""));
      return (row) => row[index] ?? null;
    },
    number(at) {
      const number = numberIn(words[at]);
      if (number === number) return number;
      throw new SearchError(`ERR Bad arguments for ${name}: ${words[at]} is not a number`);
    },
  });
}

function folding(begin: number, add: (sum: number) => number): Accumulator {
  let sum = begin;
  return { add: () => void (sum = add(sum)), result: () => sum };
}

function distinctReducer(result: (values: Value[]) => Value): Reducer {
  return {
    least: 1,
    most: 1,
    begin: (args) => {
      const read = args.stored(0);
      return () => {
        const values = new Map<string, Value>();
        return {
          add: (row) => {
            const value = read(row);
            if (value !== null) values.set(textOf(value), value);
          },
          result: () => result([...values.values()]),
        };
      };
    },
  };
}

/**
 * The smallest (−1) or largest (1) number. Integers beyond a float64's precision are compared and
 * returned exactly.
 */
function extreme(sign: number): Reducer {
  return {
    least: 1,
    most: 1,
    begin: (args) => {
      const read = args.stored(0);
      return () => {
        let best: number | bigint | null = null;
        return {
          add: (row) => {
            const value = read(row),
              isLong = typeof value === "string" && /^-?\d{16,20}$/.test(value);
            const number = isLong ? BigInt(value) : numberIn(value);
            if (
              number === number && (best === null || (sign < 0 ? number < best : number > best))
            ) best = number;
          },
          result: () => typeof best === "bigint" ? String(best) : best,
        };
      };
    },
  };
}

class RunningStats {
  count = 0;
  sum = 0;
  /** The sum of squared deviations from the mean, updated by Welford's method (1962). */
  squares = 0;
  #mean = 0;

  add(number: number): void {
    this.count++;
    this.sum += number;
    const delta = number - this.#mean;
    this.#mean += delta / this.count;
    this.squares += delta * (number - this.#mean);
  }
}

/** Creates a reducer over a column's numbers, ignoring other values. */
function numericReducer(result: (numbers: RunningStats) => Value): Reducer {
  return {
    least: 1,
    most: 1,
    begin: (args) => {
      const read = args.column(0);
      return () => {
        const numbers = new RunningStats();
        return {
          add: (row) => {
            const number = numberIn(read(row));
            if (number === number) numbers.add(number);
          },
          result: () => result(numbers),
        };
      };
    },
  };
}

/** `@name quantile [resolution]`. The result is exact, so the resolution is ignored. */
function quantile(args: ReducerArguments): () => Accumulator {
  const read = args.column(0), part = args.number(1);
  if (!(part >= 0 && part <= 1)) {
    throw new SearchError("ERR Bad arguments for QUANTILE: expected a number from 0 to 1");
  }
  return () => {
    const numbers: number[] = [];
    return {
      add: (row) => {
        const number = numberIn(read(row));
        if (number === number) numbers.push(number);
      },
      result: () => {
        const sorted = Float64Array.from(numbers).sort();
        return sorted[Math.max(0, Math.ceil(part * sorted.length) - 1)] ?? null;
      },
    };
  };
}

/** `@name [BY @other [ASC | DESC]]` */
function firstValue(args: ReducerArguments): () => Accumulator {
  const { words } = args, read = args.stored(0);
  const order = words[3]?.toUpperCase() ?? "ASC";
  if (
    words.length > 1 && (words.length === 2 || words[1].toUpperCase() !== "BY") ||
    !/^(?:A|DE)SC$/.test(order)
  ) {
    throw new SearchError("ERR Bad arguments for FIRST_VALUE: @name [BY @other [ASC | DESC]]");
  }
  const by = words.length > 1 ? args.column(2) : null, sign = order === "ASC" ? 1 : -1;
  return () => {
    let first: Value = null, least: Value = null, hasValue = false;
    return {
      add: (row) => {
        const key = by?.(row) ?? null;
        const isEarlier = by !== null && key !== null &&
          (least === null || compareValues(key, least) * sign < 0);
        if (hasValue && !isEarlier) return;
        hasValue = true;
        first = read(row);
        least = key;
      },
      result: () => first,
    };
  };
}

/** `@name size`: a uniform sample by reservoir sampling (Vitter's algorithm R, 1985). */
function randomSample(args: ReducerArguments): () => Accumulator {
  const read = args.stored(0), size = args.number(1);
  if (!Number.isInteger(size) || size < 1 || size > SAMPLE_MAX) {
    throw new SearchError(
      `ERR Bad arguments for RANDOM_SAMPLE: expected a size from 1 to ${SAMPLE_MAX}`,
    );
  }
  return () => {
    const sample: Value[] = [];
    let count = 0;
    return {
      add: (row) => {
        const at = count < size ? count : Math.floor(Math.random() * (count + 1));
        count++;
        if (at < size) sample[at] = read(row);
      },
      result: () => sample,
    };
  };
}
