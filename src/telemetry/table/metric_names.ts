// The public names of a metric, which are the columns of the metric table, and the formats of its
// value.

/** Converts a value to the unit or text that one of its names has. */
export type Format = (value: number) => string | number;

/** One name for the plain value, or several names, each with its format. */
export type Names = string | Readonly<Record<string, Format>>;

export interface MetricNames {
  /** The description for Prometheus and the manual. Fields that Redis documents need none. */
  readonly help?: string;
  /** The title of the INFO section, if it differs from the group's. */
  readonly section?: string;
  readonly info?: Names;
  readonly stats?: Names;
  /**
   * The Prometheus name. The suffix `_total` makes it a counter, and `_info` an info metric. Any
   * other name is a gauge, unless `type` is set.
   */
  readonly prometheus?: string;
  readonly type?: "histogram" | "summary";
  /** Constant labels, which distinguish rows with the same Prometheus name. */
  readonly labels?: Readonly<Record<string, string>>;
  /** The unit of a time value, which is converted to seconds for Prometheus. */
  readonly unit?: "ms" | "us";
  /** The field of the dashboard's history. One that ends in `PerS` holds the rate of change. */
  readonly history?: string;
  /** The path in the dashboard's `now` message, such as `memory.usedBytes`. */
  readonly dashboard?: string;
}

export const plain: Format = (value) => value;

export function fixed(digits: number): Format {
  return (value) => value.toFixed(digits);
}

/** Formats a fraction as `12.50%`. */
export const percent: Format = (fraction) => `${(fraction * 100).toFixed(2)}%`;

/** Formats bytes as Redis does: `512B`, `1.50K`, `2.00G`. */
export function humanBytes(bytes: number): string {
  if (bytes < 1024) return `${bytes}B`;
  let value = bytes / 1024, unit = 0;
  while (value >= 1024 && unit < 4) {
    value /= 1024;
    unit++;
  }
  return `${value.toFixed(2)}${"KMGTP"[unit]}`;
}

/** The INFO field `name`, and `name_human`. */
export function withHuman(name: string): Names {
  return { [name]: plain, [`${name}_human`]: humanBytes };
}

/**
 * Quotes a client's text for an INFO line, as a JSON string. Client libraries split a line at `,`
 * and `=`, and some split the reply at Unicode line separators, so these are escaped too.
 */
export function quoted(text: string): string {
  return JSON.stringify(text).replace(
    /[,=\u007f-\u009f\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
