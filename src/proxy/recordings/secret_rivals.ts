// Chooses among the files whose requests differ only in masked text.
import { type Digests, fits, lengthOf, MASK_DIGEST } from "./secret_digests.ts";

/** What a file shows of the secrets of its request. */
export interface FileSecrets {
  /** The digests in the file. */
  readonly written: Digests;
  /** Those, and the whole digests of the secrets that it has in clear or that this run has seen. */
  known: Digests;
  /** Whether the file itself shows nothing of them. */
  readonly isAnonymous: boolean;
  /** Whether this run has recorded it, or has given it to a request while recording. */
  isClaimed: boolean;
}

/** `found` are the digests of the request in a file, which has masks instead of most secrets. */
export function fileSecrets(given: Digests, found: Digests): FileSecrets {
  const written: string[] = [...given];
  // The file's own digests count only the masks that it was written with.
  for (const [index, digest] of found.entries()) {
    if (digest !== MASK_DIGEST && index < written.length) written.splice(index, 0, "");
  }
  const known: string[] = found.map((digest, index) =>
    digest === MASK_DIGEST ? written[index] ?? "" : digest
  );
  return {
    written,
    known,
    isAnonymous: lengthOf(written) + lengthOf(known) === 0,
    isClaimed: false,
  };
}

/** Returns those of a key's files that may answer a request with these digests. */
export function filesFor<File extends { readonly secrets: FileSecrets }>(
  files: readonly File[],
  digests: Digests,
  isReplay: boolean,
): readonly File[] {
  if (digests.length === 0) return files;
  const named: File[] = files.filter(({ secrets }) => lengthOf(secrets.known) > 0);
  if (named.length === 0) return files;
  const fitting: File[] = named.filter(({ secrets }) => fits(digests, secrets.known));
  if (fitting.length > 0) {
    const lengths: number[] = fitting.map(({ secrets }) => lengthOf(secrets.written));
    const longest: number = lengths.reduce((a, b) => Math.max(a, b));
    return fitting.filter((_, index) => lengths[index] === longest);
  }
  const inClear: File[] = named.filter(({ secrets }) => fitsBesidesOwnKey(digests, secrets));
  if (inClear.length > 0 || !isReplay) return inClear;
  return new Set(files.map(({ secrets }) => `${secrets.known}`)).size === 1 ? files : [];
}

/** Takes a file for that of a request's secrets, unless it says otherwise or names them all itself. */
export function claim(secrets: FileSecrets, digests: Digests): void {
  if (!fits(digests, secrets.known) || lengthOf(secrets.known) === lengthOf(digests)) return;
  secrets.known = digests;
  secrets.isClaimed = true;
}

/** API keys are not matched, even where an earlier release has written one in clear. */
function fitsBesidesOwnKey(digests: Digests, { written, known, isClaimed }: FileSecrets): boolean {
  const others: string[] = known.map((it, index) =>
    digests[index] === MASK_DIGEST ? written[index] ?? "" : it
  );
  return !isClaimed && fits(digests, others);
}
