// The open file limit, and the descriptors that are still free.
import { boundLibc } from "./libc.ts";
import { NULL_DEVICE } from "./platform.ts";

const NO_MORE_FILES = ["EMFILE", "ENFILE"];
const RLIMIT_NOFILE = 7, POLLNVAL = 0x20;
/** The descriptors per system call. */
const WINDOW_FDS = 64;

/** `struct rlimit`, whose first 64 bits are the limit in force. Linux keeps it below 2^31. */
const limits = new Uint32Array(new ArrayBuffer(16));
/** `struct pollfd`s: a descriptor, then 16 bits each of requested and returned events. */
const window = new Int32Array(new ArrayBuffer(8 * WINDOW_FDS));

/** Returns the open file limit, or null if the C library is not bound. */
export function openFilesMax(): number | null {
  return boundLibc()?.getrlimit(RLIMIT_NOFILE, limits) === 0 ? limits[0] : null;
}

/**
 * Whether `wanted` descriptors below `filesMax` are unused. Needs the C library. It opens none,
 * and usually takes one system call, because the highest numbers are used last.
 */
export function hasUnusedFiles(wanted: number, filesMax: number): boolean {
  for (let end = filesMax; end > 0 && wanted > 0; end -= WINDOW_FDS) {
    const count = Math.min(WINDOW_FDS, end);
    for (let i = 0; i < count; i++) window[2 * i] = end - 1 - i;
    if (boundLibc()!.poll(window, count, 0) < 0) return true;
    for (let i = 0; i < count; i++) if (window[2 * i + 1] >> 16 & POLLNVAL) wanted--;
  }
  return wanted <= 0;
}

/** Opens up to `wanted` files and closes them again. Returns how many it could open. */
export function countSpareFiles(wanted: number): number {
  const files: Deno.FsFile[] = [];
  try {
    while (files.length < wanted) files.push(Deno.openSync(NULL_DEVICE));
    return wanted;
  } catch (error) {
    // Other errors say nothing about the limit.
    return NO_MORE_FILES.includes((error as { code?: string }).code ?? "") ? files.length : wanted;
  } finally {
    for (const file of files) file.close();
  }
}
