// Tells requests apart that are equal once they are masked, by a digest of the text behind each mask.
//
// A file has only the start of a digest, and only where that separates it from another file. So it
// reveals little of a weak password, and its other secrets may differ in a replay. Digests have no
// salt, because the files of one password would then each reveal other bits of it.
import { createHash } from "node:crypto";
import { MASK } from "./secret_formats.ts";

/** One hexadecimal digest for each mask of a request, in order. Each may be shortened, or empty. */
export type Digests = readonly string[];

/** The last digest covers the rest of a request with more masks. */
const DIGESTS_MAX: number = 256;
/** The digest of a text that is the mask already, or may be any other in a replay. */
export const MASK_DIGEST: string = digestOf(MASK);
/** Digests grow by whole bytes. With a single digit, 1 in 16 unknown secrets would fit a file. */
const STEP_LENGTH: number = 2;

/** Returns the digests of the parts of `clear` that are masks in `masked`. */
export function digestsOf(
  clear: string,
  masked: string,
  isExchangeable: (secret: string) => boolean,
): Digests {
  const [first, ...pieces] = masked.split(MASK, DIGESTS_MAX + 1);
  const digests: string[] = [];
  let start: number = first.length;
  for (const [index, piece] of pieces.entries()) {
    const isLast: boolean = index === pieces.length - 1;
    const tailAt: number = clear.endsWith(piece) ? clear.length - piece.length : -1;
    const found: number = isLast ? tailAt : clear.indexOf(piece, start + 1);
    const end: number = found < 0 ? clear.length : found;
    const secret: string = clear.slice(start, end);
    // A replayed token, or a value in a file of 0.11.0, may be only partly masked.
    const isMask: boolean = found < 0 ? masked.endsWith(secret) : secret.includes(MASK);
    digests.push(isMask || isExchangeable(secret) ? MASK_DIGEST : digestOf(secret));
    start = end + piece.length;
  }
  return digests;
}

/** Whether whole digests begin with these short ones. */
export function fits(whole: Digests, short: Digests): boolean {
  return short.every((digest, index) => (whole[index] ?? "").startsWith(digest));
}

/** Returns the number of digits in all digests. */
export function lengthOf(digests: Digests): number {
  return digests.reduce((sum, { length }) => sum + length, 0);
}

/**
 * Shortens `whole` as far as it still differs from each of the `known` digests of other files. It
 * stays as long as their `written` ones, so that it is the longest that its own request fits.
 */
export function separating(
  whole: Digests,
  others: readonly { readonly known: Digests; readonly written: Digests }[],
): Digests {
  const short: string[] = whole.map((digest, index) =>
    digest.slice(0, others.reduce((max, it) => Math.max(max, it.written[index]?.length ?? 0), 0))
  );
  for (const { known } of others) {
    const differs = (digest: string, index: number): boolean =>
      !digest.startsWith(known[index]?.slice(0, digest.length) ?? "");
    const index: number = whole.findIndex(differs);
    if (index < 0 || short.some(differs)) continue;
    while (!differs(short[index], index)) {
      short[index] = whole[index].slice(0, short[index].length + STEP_LENGTH);
    }
  }
  return short.slice(0, short.findLastIndex(Boolean) + 1);
}

function digestOf(secret: string): string {
  return createHash("sha256").update(secret).digest("hex");
}
