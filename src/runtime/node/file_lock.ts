// The lock that Deno takes on a file: flock(2), for which Node has no function.
import { constants } from "node:os";
import process from "node:process";
import { ERROR_CLASSES } from "./errors.ts";
import { ffiProblem, int32At, processFunction, uvError } from "./ffi.ts";

const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;
const LOCK_UN = 8;

export const lockProblem: string | null = process.platform === "win32"
  ? "Node.js has no file locks on Windows"
  : ffiProblem;

/** Returns false if another holder has the lock. Throws if the file cannot be locked at all. */
export function tryLock(fd: number, isExclusive: boolean): boolean {
  return flock(fd, (isExclusive ? LOCK_EX : LOCK_SH) | LOCK_NB);
}

export function unlock(fd: number): void {
  flock(fd, LOCK_UN);
}

function flock(fd: number, operation: number): boolean {
  if (lockProblem !== null) {
    throw new ERROR_CLASSES.NotSupported(`it cannot be locked: ${lockProblem}`);
  }
  const errnoName = process.platform === "linux" ? "__errno_location" : "__error";
  const errnoAddress = processFunction(errnoName, [], "pointer")();
  const result = processFunction("flock", ["i32", "i32"])(fd, operation);
  // Any other call into libuv may overwrite it.
  const errno = int32At(errnoAddress);
  if (result === 0) return true;
  if (errno === constants.errno.EWOULDBLOCK) return false;
  throw uvError("flock", -errno);
}
