// What an error of the disk means for the log; knows no file and no thread.

/** The system's name of the error, as ENOSPC; empty for an error that the system did not give. */
function codeOf(error: unknown): string {
  const code = (error as { readonly code?: unknown } | null)?.code;
  return typeof code === "string" ? code : "";
}

/** The disk, or the user's share of it, is full. */
export function isDiskFull(error: unknown): boolean {
  return ["ENOSPC", "EDQUOT"].includes(codeOf(error));
}

/** The process, or the system, has no descriptor left for another open file. */
export function isOutOfDescriptors(error: unknown): boolean {
  return ["EMFILE", "ENFILE"].includes(codeOf(error));
}

/**
 * The file system cannot sync a directory at all, as some shared folders: their names are as safe as they get.
 * Redis goes by EINVAL and EBADF; file systems of user space answer with the others.
 */
export function isSyncUnsupported(error: unknown): boolean {
  return ["EINVAL", "EBADF", "ENOSYS", "ENOTSUP", "EOPNOTSUPP"].includes(codeOf(error));
}

/** The file system does not open a directory for writing, so on Windows it cannot be synced. */
export function isDirectoryUnwritable(error: unknown): boolean {
  return ["EISDIR", "EACCES", "EPERM"].includes(codeOf(error));
}

/** A mistake of this program, no trouble of the disk. The runtime gives a TypeError for the system's EINVAL, too. */
export function isMistake(error: unknown): boolean {
  return (error instanceof TypeError || error instanceof RangeError) && codeOf(error) === "";
}
