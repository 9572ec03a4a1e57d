// The notice that memory is about to fill up, or that writes are refused.
import { pluralText } from "./number_texts.js";

/**
 * Takes the data of the Overview's tiles. Returns the notice's lines. `isFailing` is true if writes
 * have been refused.
 */
export function memoryNotice({ now, recent }) {
  const { unevictableBytes, limitBytes, isNearlyFull, refusedWrites, remedies } = now.memory;
  const isRefusing = refusedWrites > 0 && recent("refusedPerS") > 0;
  if (!isNearlyFull && !isRefusing) return { lines: [], isFailing: false };
  const isFailing = refusedWrites > 0;
  const percent = Math.round(100 * unevictableBytes / limitBytes);
  const share = `Keys that cannot be evicted take about ${percent} % of maxmemory`;
  const writes = pluralText(refusedWrites, "write");
  const finding = isFailing
    ? `The server has refused ${writes}, because memory was full. ${share}.`
    : `${share}, and writes are refused once it is full.`;
  return { lines: [finding, `To make room, ${remedies}.`], isFailing };
}
