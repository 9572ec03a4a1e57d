// Converts the records of checks that releases up to 0.6.0 wrote: `MFC1` and `MFC2`.
import { type Bound, COVERED_MS, type Period, withBound, withPeriod } from "./check_coverage.ts";
import { type CheckRecord, EMPTY_RECORD, NO_NOISE, numbersAfter } from "./check_record.ts";

interface FormerCheck extends Period {
  /** Equal for the checks whose vectors are known to be of one model. */
  readonly group: number;
}

export const FORMER_RECORD_BYTES_MAX = 20 + 2048 * 40;

/** Keeps what is later than the mark: the noise, and the groups with a check since `sinceMs`. */
export function convertRecord(value: Uint8Array, sinceMs: number, markedAtMs: number): CheckRecord {
  const [distance = 0, measuredAtMs = 0, ...second] = numbersAfter("MFC2", value);
  const checks = [...firstChecks(numbersAfter("MFC1", value)), ...secondChecks(second)]
    .filter((it) => it.roundAtMs > markedAtMs && it.fromMs <= it.toMs)
    .sort((a, b) => a.fromMs - b.fromMs);
  const valid = checks.filter((it) => it.roundAtMs >= sinceMs);
  const groups = new Set(valid.map(({ group }) => group).filter(Boolean));
  const roundAtMs = valid.length === 0 ? 0 : Math.min(...valid.map((it) => it.roundAtMs));
  const bounds = valid.reduce<readonly Bound[]>(withBound, []);
  const periods = checks.filter((it) => it.roundAtMs >= sinceMs || groups.has(it.group))
    .reduce<readonly Period[]>((all, check) => withPeriod(all, { ...check, roundAtMs }), []);
  const noise = measuredAtMs > markedAtMs ? { distance, measuredAtMs } : NO_NOISE;
  return {
    ...EMPTY_RECORD,
    markedAtMs,
    doubtedAtMs: markedAtMs,
    noise,
    coverage: { roundAtMs, bounds, periods },
  };
}

function* firstChecks(numbers: readonly number[]): Generator<FormerCheck> {
  for (let at = 0; at + 2 <= numbers.length; at += 2) {
    const [fromMs, roundAtMs] = numbers.slice(at, at + 2);
    yield { fromMs, roundAtMs, toMs: fromMs + COVERED_MS, sizeMax: Infinity, group: 0 };
  }
}

function* secondChecks(numbers: readonly number[]): Generator<FormerCheck> {
  for (let at = 0; at + 5 <= numbers.length; at += 5) {
    const [fromMs, roundAtMs, toMs, sizeMax, group] = numbers.slice(at, at + 5);
    yield { fromMs, roundAtMs, toMs, sizeMax, group };
  }
}
