// The verdict on a sample, from how far its vector has moved. The first row that applies counts.
//
// the sample has                         verdict    reason
// -------------------------------------------------------------------------------------------------
// another width                          different  No noise changes a width.
// an unusable vector, or the role width  unknown    It proves nothing about the model.
// moved by up to the tolerance (3 %)     same       Floats vary by up to 1 % between batches.
// moved by up to 9 %, in an audit *      same       Audits are frequent, and hosted models are
//                                                   slightly off now and then.
// moved by up to twice the noise *       same       See model_noise.ts.
// moved by over 50 %                     different  No noise is that large.
// moved by up to 9 %, and the doubt of   unknown    A model that is slightly off in some calls would
// a recent mark has ended *                         go from one doubt to the next.
// no conclusive measurement of noise *   unknown    It may be noise or a change. See below for the
//                                                   cases that need no measurement, or trust none.
// moved by more                          different
//
// * Unless the user has set `--proxy-vector-tolerance`.
import { DAY_MS } from "../../config/proxy_settings.ts";
import type { Noise } from "./check_record.ts";
import { NOISE_VALID_MS, NOISY_TOLERANCE_MAX, toleranceFor } from "./model_noise.ts";
import type { Answer, ComparedSample, Knowledge, RuleSettings, Verdict } from "./sample.ts";

const SLIGHT_DISTANCE_MAX = 0.09;

/** Returns null if the verdict depends on a measurement of the noise, which the answer lacks. */
export function verdictOn(
  { role, distance, hasOtherWidth }: ComparedSample,
  known: Knowledge,
  { measured, hasCompanions, nowMs }: Answer,
  settings: RuleSettings,
): Verdict | null {
  const { allowsForNoise, tolerance } = settings;
  const isSlight = distance <= SLIGHT_DISTANCE_MAX;
  const noise = validNoise(known, nowMs);
  if (hasOtherWidth) return "different";
  if (role === "width" || Number.isNaN(distance)) return "unknown";
  if (distance <= tolerance) return "same";
  if (!allowsForNoise || distance > NOISY_TOLERANCE_MAX) return "different";
  if (role === "audit" && isSlight || distance <= toleranceFor(noise ?? 0)) return "same";
  const isMarkRecent = nowMs - known.markedAtMs < DAY_MS;
  if (isSlight && isMarkRecent && known.clearedUntilMs >= known.markedAtMs) return "unknown";
  if (measured === null) {
    // After a change every old vector differs, and one measurement serves for all.
    return isMarkRecent && (noise !== null || !hasCompanions) ? "different" : null;
  }
  if (measured === "inconclusive") return "unknown";
  if (distance <= toleranceFor(measured)) return "same";
  // A model that was noisy in batches may repeat a lone input exactly.
  const hidesNoise = !hasCompanions && !isNoisy(measured, settings) &&
    isNoisy(known.noise.distance, settings);
  return hidesNoise ? "unknown" : "different";
}

/** Returns the answer's measurement, if other requests can rely on it. */
export function noiseAfter(
  known: Knowledge,
  { measured, hasCompanions, nowMs }: Answer,
  settings: RuleSettings,
): Noise | null {
  if (typeof measured !== "number") return null;
  if (isNoisy(measured, settings)) {
    // Inputs differ in their noise.
    return { distance: Math.max(measured, validNoise(known, nowMs) ?? 0), measuredAtMs: nowMs };
  }
  return hasCompanions ? { distance: measured, measuredAtMs: nowMs } : null;
}

export function isNoisy(noise: number, { tolerance }: RuleSettings): boolean {
  return toleranceFor(noise) > tolerance;
}

function validNoise({ noise }: Knowledge, nowMs: number): number | null {
  return nowMs - noise.measuredAtMs < NOISE_VALID_MS ? noise.distance : null;
}
