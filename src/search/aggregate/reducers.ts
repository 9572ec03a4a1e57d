// The REDUCE functions of GROUPBY.
import { SearchError } from "../definition.ts";
import type { QueryBudget } from "../query/query_budget.ts";
import { compareValues, numberIn, type Row, textOf, type Value, valueBytes } from "./value.ts";
import type { Lookup } from "./expression.ts";

/** A reducer's state for one group. */
export interface Accumulator<State extends Value = Value> {
  add(row: Row): void;
  /** Returns a summary of the rows. Nodes exchange it, so its form must not change. */
  state(): State;
  /** Adds the rows that another accumulator has summarized. */
  merge(state: State): void;
  result(): Value;
}

/** Creates a group's accumulator. Values that it retains count against the query budget. */
export type AccumulatorFactory = (budget: QueryBudget) => Accumulator;

interface Reducer {
  /** The minimum and maximum number of arguments. */
  readonly least: number;
  readonly most: number;
  readonly begin: (args: ReducerArguments) => AccumulatorFactory;
}

interface ReducerArguments {
  readonly words: readonly string[];
  column(at: number): (row: Row) => Value;
  /**
   * Returns a function that reads the column that argument `at` names. Unlike with `column()`,
   * numbers are not converted, so 64-bit integers stay exact.
   */
  stored(at: number): (row: Row) => Value;
  number(at: number): number;
}

const SAMPLE_MAX = 1000;
/** The bytes charged for a map entry, and for a number in an array plus its sorted copy. */
const ENTRY_BYTES = 96, NUMBER_BYTES = 24;

export const REDUCERS: Readonly<Record<string, Reducer>> = {
  COUNT: { least: 0, most: 0, begin: () => counter },
  COUNT_DISTINCT: distinctReducer((values) => values.length),
  // The count is exact here, although Redis only estimates it.
  COUNT_DISTINCTISH: distinctReducer((values) => values.length),
  TOLIST: distinctReducer((values) => values),
  SUM: numericReducer((numbers) => numbers.count === 0 ? NaN : numbers.sum),
  MIN: extreme(-1),
  MAX: extreme(1),
  AVG: numericReducer((numbers) => numbers.sum / numbers.count),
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
): AccumulatorFactory {
  const reducer = Object.hasOwn(REDUCERS, name.toUpperCase()) && REDUCERS[name.toUpperCase()];
  if (!reducer) throw new SearchError(`ERR No such reducer: ${name}`);
  if (words.length < reducer.least || words.length > reducer.most) {
    const reason = reducer.most === 0 ? "Count accepts 0 values only" : "wrong number of arguments";
    throw new SearchError(`ERR Bad arguments for ${name}: ${reason}`);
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

function counter(): Accumulator<number> {
  let count = 0;
  const result = () => count;
  return { add: () => count++, state: result, merge: (other) => count += other, result };
}

function distinctReducer(result: (values: Value[]) => Value): Reducer {
  return {
    least: 1,
    most: 1,
    begin: (args) => {
      const read = args.stored(0);
      return (budget): Accumulator<Value[]> => {
        const values = new Map<string, Value>();
        const add = (value: Value) => {
          if (value === null || values.has(textOf(value))) return;
          budget.charge(ENTRY_BYTES + valueBytes(value));
          values.set(textOf(value), value);
        };
        return {
          add: (row) => add(read(row)),
          state: () => [...values.values()],
          merge: (others) => others.forEach(add),
          result: () => result([...values.values()]),
        };
      };
    },
  };
}

/**
 * Creates the MIN (`sign` −1) or MAX (`sign` 1) reducer. Integers beyond a float64's precision are
 * compared and returned exactly.
 */
function extreme(sign: number): Reducer {
  return {
    least: 1,
    most: 1,
    begin: (args) => {
      const read = args.stored(0);
      return () => {
        let best: number | bigint = -sign * Infinity;
        const merge = (value: Value) => {
          const text = typeof value === "number" ? "" : textOf(value);
          const number = /^-?\d{16,20}$/.test(text) ? BigInt(text) : numberIn(value);
          if (sign < 0 ? number < best : number > best) best = number;
        };
        const result = () => typeof best === "bigint" ? String(best) : best;
        return { add: (row) => merge(read(row)), state: result, merge, result };
      };
    },
  };
}

class RunningStats {
  count = 0;
  /** The sum of squared deviations from the mean, updated by Welford's method (1962). */
  squares = 0;
  #mean = 0;
  #sum = 0;
  /** The rounding errors of `#sum` (Neumaier, 1974). */
  #error = 0;

  get sum(): number {
    return Number.isFinite(this.#sum) ? this.#sum + this.#error : this.#sum;
  }

  get state(): number[] {
    return [this.count, this.squares, this.#mean, this.#sum, this.#error];
  }

  add(number: number): void {
    this.#addToSum(number);
    const delta = number - this.#mean;
    this.#mean += delta / ++this.count;
    this.squares += delta * (number - this.#mean);
  }

  /** Adds the numbers of another `state` (Chan, Golub and LeVeque, 1979). */
  merge([count, squares, mean, sum, error]: number[]): void {
    if (count === 0) return;
    this.#addToSum(sum);
    this.#error += error;
    const delta = mean - this.#mean, share = count / (this.count + count);
    this.squares += squares + this.count * share * delta * delta;
    this.#mean += delta * share;
    this.count += count;
  }

  #addToSum(number: number): void {
    const before = this.#sum, sum = this.#sum += number;
    this.#error += Math.abs(before) >= Math.abs(number)
      ? before - sum + number
      : number - sum + before;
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
          state: () => numbers.state,
          merge: (state: number[]) => numbers.merge(state),
          result: () => result(numbers),
        };
      };
    },
  };
}

/** `@name quantile [resolution]`. The result is exact, so the resolution is ignored. */
function quantile(args: ReducerArguments): AccumulatorFactory {
  const read = args.column(0), part = args.number(1);
  if (!(part >= 0 && part <= 1)) {
    throw new SearchError("ERR Bad arguments for QUANTILE: expected a number from 0 to 1");
  }
  return (budget) => {
    const numbers: number[] = [];
    const add = (number: number) => {
      if (number !== number) return;
      budget.charge(NUMBER_BYTES);
      numbers.push(number);
    };
    return {
      add: (row) => add(numberIn(read(row))),
      state: () => numbers,
      merge: (others: number[]) => others.forEach(add),
      result: () => {
        const sorted = Float64Array.from(numbers).sort();
        return sorted[Math.max(0, Math.ceil(part * sorted.length) - 1)] ?? NaN;
      },
    };
  };
}

/** `@name [BY @other [ASC | DESC]]` */
function firstValue(args: ReducerArguments): AccumulatorFactory {
  const { words } = args, read = args.stored(0);
  const order = words[3]?.toUpperCase() ?? "ASC";
  if (
    words.length > 1 && (words.length === 2 || words[1].toUpperCase() !== "BY") ||
    !/^(?:A|DE)SC$/.test(order)
  ) {
    throw new SearchError("ERR Bad arguments for FIRST_VALUE: @name [BY @other [ASC | DESC]]");
  }
  const by = words.length > 1 ? args.column(2) : null, sign = order === "ASC" ? 1 : -1;
  return (budget) => {
    let first: Value = null, least: Value = null, hasValue = false;
    const add = (value: Value, key: Value) => {
      const isEarlier = key !== null && (least === null || compareValues(key, least) * sign < 0);
      if (hasValue && !isEarlier) return;
      hasValue = true;
      budget.release(valueBytes([first, least]));
      budget.charge(valueBytes([first = value, least = key]));
    };
    return {
      add: (row) => add(read(row), by?.(row) ?? null),
      state: () => [first, least],
      merge: ([value, key]: Value[]) => add(value, key),
      result: () => first,
    };
  };
}

/** `@name size`: a uniform sample by reservoir sampling (Vitter's algorithm R, 1985). */
function randomSample(args: ReducerArguments): AccumulatorFactory {
  const read = args.stored(0), size = args.number(1);
  if (!Number.isInteger(size) || size < 1 || size > SAMPLE_MAX) {
    throw new SearchError(
      `ERR Bad arguments for RANDOM_SAMPLE: expected a size from 1 to ${SAMPLE_MAX}`,
    );
  }
  return (budget) => {
    const sample: Value[] = [];
    let count = 0;
    return {
      add: (row) => {
        if (read(row) === null) return;
        const at = count < size ? count : Math.floor(Math.random() * (count + 1));
        count++;
        if (at >= size) return;
        if (at < sample.length) budget.release(valueBytes(sample[at]));
        budget.charge(valueBytes(sample[at] = read(row)));
      },
      state: () => [count, sample],
      merge: ([otherCount, others]: [number, Value[]]) => {
        budget.release(valueBytes(sample));
        const samples = [sample.splice(0), others], left = [count, otherCount];
        // Draw from each sample in proportion to the undrawn rows that it stands for.
        for (count += otherCount; sample.length < Math.min(size, count);) {
          const side = Math.random() * (left[0] + left[1]) < left[0] ? 0 : 1, from = samples[side];
          left[side]--;
          sample.push(from.splice(Math.floor(Math.random() * from.length), 1)[0]);
        }
        budget.charge(valueBytes(sample));
      },
      result: () => sample,
    };
  };
}
