// Converts the value in a `column=value` folder's name into the cell that a stored column would give.
import { Cells } from "./cells.ts";
import type { ColumnType } from "./column.ts";
import { integerCells } from "./exact_numbers.ts";

/** Returns one cell, or null if the text is no value of the type. */
type Parser = (text: string, type: ColumnType) => Cells | null;

const INTEGER = /^(?:0|-?[1-9]\d*)$/;
const DECIMAL = /^(-?\d+)(?:\.(\d+))?(?:e([+-]?\d{1,2}))?$/i;
const FLOAT = /^(?:-?\d+(?:\.\d+)?(?:e[+-]?\d+)?|-?inf|nan)$/i;
const DAY = /^\d{4}-\d\d-\d\d$/;
const TIME = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d(?::?\d\d)?)?)?$/;

const PARSERS: Readonly<Record<string, Parser>> = {
  integer: (text) => INTEGER.test(text) ? textCell(text) : null,
  boolean: (text) => /^(?:true|false)$/i.test(text) ? textCell(/^t/i.test(text) ? "1" : "0") : null,
  date: (text) => DAY.test(text) ? secondsCell(text) : null,
  timestamp: secondsCell,
  duration: (text, { digits = 0 }) =>
    INTEGER.test(text) ? integerCells([BigInt(text)], { digits, isTrimmed: true }) : null,
  decimal: decimalCell,
  float16: (text) => floatCell(text, (value) => Float32Array.of(Math.f16round(value))),
  float32: (text) => floatCell(text, (value) => Float32Array.of(value)),
  float64: (text) => floatCell(text, (value) => Float64Array.of(value)),
  string: textCell,
  bytes: textCell,
};

/** Returns one cell, or null if `text` is no value of the type. */
export function partitionCell(text: string, type: ColumnType): Cells | null {
  return Object.hasOwn(PARSERS, type.name) ? PARSERS[type.name](text, type) : null;
}

function textCell(text: string): Cells {
  const cells = new Cells("BYTES");
  cells.addText(text);
  return cells;
}

function floatCell(
  text: string,
  arrayOf: (value: number) => Float32Array | Float64Array,
): Cells | null {
  return FLOAT.test(text)
    ? Cells.ofFloats(arrayOf(Number(text.replace(/inf/i, "Infinity"))))
    : null;
}

/** Arrow writes a small decimal with an exponent, as in `1E-7`. */
function decimalCell(text: string, { digits = 0 }: ColumnType): Cells | null {
  const [, whole, fraction = "", exponent = "0"] = DECIMAL.exec(text) ?? [];
  const zeroCount = digits - fraction.length + Number(exponent);
  if (whole === undefined || zeroCount < 0) return null;
  const unscaled = BigInt(whole + fraction + "0".repeat(zeroCount));
  return integerCells([unscaled], { digits, isTrimmed: false });
}

function secondsCell(text: string): Cells | null {
  const [, day, time = "00:00:00", fraction = "", zone = "Z"] = TIME.exec(text) ?? [];
  const offset = zone.length === "+00".length ? `${zone}:00` : zone;
  const ms = Date.parse(`${day}T${time}${offset}`);
  // Date takes February 30 for a day in March.
  if (Number.isNaN(ms) || !new Date(day).toISOString().startsWith(day)) return null;
  const nanoseconds = BigInt(ms) * 1_000_000n + BigInt(fraction.padEnd(9, "0"));
  return integerCells([nanoseconds], { digits: 9, isTrimmed: true });
}
