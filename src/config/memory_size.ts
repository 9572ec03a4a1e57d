// Parsing and formatting of sizes such as `100mb` and `1.5 GiB`.

import { counted } from "./counted.ts";

/** The bytes per unit. `k` is 1000 and `kb` is 1024, as in Redis. `Ki` and `KiB` are 1024. */
const UNIT_BYTES: ReadonlyMap<string, number> = new Map([
  ["", 1],
  ["b", 1],
  ["byte", 1],
  ["bytes", 1],
  ...["k", "m", "g", "t"].flatMap((letter, index): [string, number][] => {
    const bytes = 1024 ** (index + 1);
    return [
      [letter, 1000 ** (index + 1)],
      [`${letter}b`, bytes],
      [`${letter}i`, bytes],
      [`${letter}ib`, bytes],
    ];
  }),
]);

/**
 * Parses a size such as `64mb`, `64 MiB`, `512Mi` or `1.5gb`, ignoring case. At most two decimals
 * are allowed, because a point before three digits could be a thousands separator. Returns null for
 * any other text, and above 2^53 - 1.
 */
export function parseMemorySize(text: string): number | null {
  const match = /^(\d{1,16})(?:\.(\d{1,2}))? ?([a-z]*)$/i.exec(text);
  if (match === null) return null;
  const [, whole, decimals, unit] = match;
  const unitBytes = UNIT_BYTES.get(unit.toLowerCase());
  if (unitBytes === undefined || (decimals !== undefined && unitBytes === 1)) return null;
  const hundredths = Number((decimals ?? "").padEnd(2, "0"));
  const bytes = Number(whole) * unitBytes + Math.floor(hundredths * unitBytes / 100);
  return Number.isSafeInteger(bytes) ? bytes : null;
}

const UNIT_NAMES = ["KiB", "MiB", "GiB", "TiB", "PiB"] as const;

/** Formats a size in binary units with at most one decimal: `512 bytes`, `64 MiB`, `11.7 GiB`. */
export function formatMemorySize(bytes: number): string {
  if (bytes < 1024) return counted(bytes, "byte");
  let value = bytes / 1024;
  let step = 0;
  // 1023.95 would be written as 1024.0 of the smaller unit.
  while (value >= 1023.95 && step < UNIT_NAMES.length - 1) {
    value /= 1024;
    step++;
  }
  return `${Number(value.toFixed(1))} ${UNIT_NAMES[step]}`;
}
