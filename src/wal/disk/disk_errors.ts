// Classification of disk errors.

/** Returns the system error code, such as ENOSPC, or "" if the error is not a system error. */
function codeOf(error: unknown): string {
  const code = (error as { readonly code?: unknown } | null)?.code;
  return typeof code === "string" ? code : "";
}

/** Whether the disk is full or the user's quota is exhausted. */
export function isDiskFull(error: unknown): boolean {
  return ["ENOSPC", "EDQUOT"].includes(codeOf(error));
}

/** Whether the process or the system has run out of file descriptors. */
export function isOutOfDescriptors(error: unknown): boolean {
  return ["EMFILE", "ENFILE"].includes(codeOf(error));
}

/**
 * Whether the file system cannot sync a directory at all, like some shared folders. Nothing more
 * can then be done to make file names durable. Redis checks for EINVAL and EBADF; user-space file
 * systems return the other codes.
 */
export function isSyncUnsupported(error: unknown): boolean {
  return ["EINVAL", "EBADF", "ENOSYS", "ENOTSUP", "EOPNOTSUPP"].includes(codeOf(error));
}

/** Whether the directory cannot be opened for writing, which Windows requires for a sync. */
export function isDirectoryUnwritable(error: unknown): boolean {
  return ["EISDIR", "EACCES", "EPERM"].includes(codeOf(error));
}

/**
 * Whether the error is a bug in this program rather than a disk error. The runtime also throws a
 * TypeError for EINVAL, hence the check of the code.
 */
export function isProgramError(error: unknown): boolean {
  return (error instanceof TypeError || error instanceof RangeError) && codeOf(error) === "";
}

/** Returns false after a disk error. Reporting a failing disk is left to the WAL and snapshots. */
export function succeeds(action: () => void): boolean {
  try {
    action();
    return true;
  } catch (error) {
    if (isProgramError(error)) throw error;
    return false;
  }
}
