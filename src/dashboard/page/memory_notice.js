// The notice that memory is about to fill up, that writes are refused, or that they fit again.
import { clockText, pluralText } from "./number_texts.js";
import { RECENT_S } from "./sample_columns.js";

/** From this share of unevictable memory on, the next write may be refused. */
const FULL_SHARE = 0.95;
/** A large write is refused although there is free memory, so only time shows that they fit again. */
const QUIET_S_MIN = 10;

/**
 * Takes the samples by the second, and the `memory` part of a message. Returns the notice's lines.
 * `isFailing` is true while writes are being refused.
 */
export function memoryNotice(samples, memory) {
  const { unevictableBytes, limitBytes, isNearlyFull, refusedWrites, remedies } = memory;
  const share = unevictableBytes / limitBytes;
  const taken = `Keys that cannot be evicted take about ${Math.round(100 * share)} % of maxmemory`;
  const warning = `${taken}, and writes are refused once it is full.`;
  const advice = `To make room, ${remedies}.`;
  if (refusedWrites === 0) {
    return { lines: isNearlyFull ? [warning, advice] : [], isFailing: false };
  }

  const refusedAtS = samples.times[samples.column("refusedPerS").findLastIndex((rate) => rate > 0)];
  const quietS = refusedAtS === undefined ? Infinity : samples.times.at(-1) - refusedAtS;
  const time = refusedAtS === undefined ? null : clockText(1000 * refusedAtS);
  const writes = pluralText(refusedWrites, "write");
  if (share >= FULL_SHARE || quietS < QUIET_S_MIN) {
    const finding = `The server has refused ${writes}, ` +
      `${time === null ? "" : `most recently at ${time}, `}because memory was full. ${taken}.`;
    return { lines: [finding, advice], isFailing: quietS < RECENT_S };
  }
  const relief = `There is free memory again. The server had refused ${writes}, ` +
    `but none ${time === null ? "recently" : `since ${time}`}.`;
  if (isNearlyFull) return { lines: [relief, warning], isFailing: false };
  return { lines: quietS < RECENT_S ? [relief] : [], isFailing: false };
}
