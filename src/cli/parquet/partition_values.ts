// Converts the value in a `column=value` folder's name into the cell that a stored column would give.
import { parseIsoTime } from "../../table_format/value_text.ts";
import { isDate, isDecimal, isFloat, isInteger, widthOf } from "../../table_format/value_type.ts";
import { digitsOf } from "./cell_conversion.ts";
import { UUID } from "./cell_conversion.ts";
import { Cells } from "./cells.ts";
import type { ColumnType } from "./column.ts";
import { integerCells } from "./integer_cells.ts";

const INTEGER = /^(?:0|-?[1-9]\d*)$/;
const DECIMAL = /^(-?\d+)(?:\.(\d+))?(?:e([+-]?\d{1,2}))?$/i;
const FLOAT = /^(?:-?\d+(?:\.\d+)?(?:e[+-]?\d+)?|-?inf|nan)$/i;
const DAY = /^\d{4}-\d\d-\d\d$/;
/** The writers give a time its seconds. */
const TIME = /^\d{4}-\d\d-\d\d(?:$|.\d\d:\d\d:)/;
const DAY_NS = 86_400_000_000_000n;
const NS_DIGITS = 9;

/** Returns one cell, or null if `text` is no value of the type. */
export function partitionCell(text: string, type: ColumnType): Cells | null {
  const { name, form, unsupported } = type;
  if (unsupported !== undefined || form === "uuid" && !UUID.test(text)) return null;
  if (name === "string" || name === "bytes") return textCell(text);
  if (isFloat(type)) return FLOAT.test(text) ? floatCell(text, widthOf(type)) : null;
  const integer = integerIn(text, type);
  return integer === null ? null : integerCells([integer]);
}

function integerIn(text: string, type: ColumnType): bigint | null {
  const { name } = type;
  if (isInteger(type) || name === "duration") return INTEGER.test(text) ? BigInt(text) : null;
  if (name === "bool") return /^(?:true|false)$/i.test(text) ? BigInt(/^t/i.test(text)) : null;
  if (isDecimal(type)) return unscaledIn(text, type);
  const isTime = isDate(type) ? DAY.test(text) : name === "timestamp" && TIME.test(text);
  const time = isTime ? parseIsoTime(text) : null;
  const tickNs = name === "date32" ? DAY_NS : 10n ** BigInt(NS_DIGITS - digitsOf(type));
  return time !== null && time.nanoseconds % tickNs === 0n ? time.nanoseconds / tickNs : null;
}

function textCell(text: string): Cells {
  const cells = new Cells();
  cells.addText(text);
  return cells;
}

function floatCell(text: string, width: number): Cells {
  const Floats = width === 8 ? Float64Array : width === 4 ? Float32Array : Float16Array;
  return Cells.sharing(Floats.of(Number(text.replace(/inf/i, "Infinity"))));
}

/** Arrow writes a small decimal with an exponent, as in `1E-7`. */
function unscaledIn(text: string, { digits = 0 }: ColumnType): bigint | null {
  const [, whole, fraction = "", exponent = "0"] = DECIMAL.exec(text) ?? [];
  const zeroCount = digits - fraction.length + Number(exponent);
  if (whole === undefined || zeroCount < 0) return null;
  return BigInt(whole + fraction + "0".repeat(zeroCount));
}
