// A small file that is mapped into memory, so that reading it takes no system call.
import { LIBC_PATHS } from "../../../src/runtime/libc.ts";

const O_RDONLY = 0;
const PROT_READ = 1;
const MAP_SHARED = 1;
const MAP_FAILED = -1n;
const SYMBOLS = {
  open: { parameters: ["buffer", "i32"], result: "i32" },
  close: { parameters: ["i32"], result: "i32" },
  mmap: { parameters: ["i64", "usize", "i32", "i32", "i32", "i64"], result: "i64" },
  memcpy: { parameters: ["buffer", "i64", "u32"], result: "void" },
} as const;

/**
 * Returns a function that copies the start of the file to `bytes`. Returns null without glibc, and
 * in a thread that starts after the server has revoked its FFI permission.
 */
export function mapFile(path: string, bytes: Uint8Array<ArrayBuffer>): (() => void) | null {
  const libc = openLibc();
  if (libc === null) return null;
  const fd = libc.open(new TextEncoder().encode(`${path}\0`), O_RDONLY);
  const address = libc.mmap(0n, BigInt(bytes.length), PROT_READ, MAP_SHARED, fd, 0n);
  libc.close(fd);
  return address === MAP_FAILED ? null : () => libc.memcpy(bytes, address, bytes.length);
}

function openLibc(): Deno.DynamicLibrary<typeof SYMBOLS>["symbols"] | null {
  for (const path of LIBC_PATHS) {
    try {
      return Deno.dlopen(path, SYMBOLS).symbols;
    } catch {
      // The library may be at the next path.
    }
  }
  return null;
}
