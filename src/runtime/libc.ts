// The system calls that the server makes through the C library, on Linux.
//
// The FFI permission is granted for the library's paths only, which excludes Deno's pointer API.
// Threads bind the functions when they start, and the main thread then revokes the permission.
// Bound functions keep working.
import { adapter } from "./adapter.ts";
import { platform } from "./platform.ts";
import { isPublicOnly } from "./public_only.ts";

/** Where distributions keep glibc. The `ffi` permission in deno.json lists the same paths. */
export const LIBC_PATHS: readonly string[] = [
  "/lib/x86_64-linux-gnu/libc.so.6",
  "/lib/aarch64-linux-gnu/libc.so.6",
  "/lib64/libc.so.6",
];

const INT = "i32", SIZE = "u32", LONG = "i64", BUFFER = "buffer";
export const SYMBOLS = {
  accept4: { parameters: [INT, BUFFER, BUFFER, INT], result: INT },
  clock_gettime: { parameters: [INT, BUFFER], result: INT },
  close: { parameters: [INT], result: INT },
  connect: { parameters: [INT, BUFFER, SIZE], result: INT },
  dup3: { parameters: [INT, INT, INT], result: INT },
  epoll_create1: { parameters: [INT], result: INT },
  epoll_ctl: { parameters: [INT, INT, INT, BUFFER], result: INT },
  epoll_wait: { parameters: [INT, BUFFER, INT, INT], result: INT },
  eventfd: { parameters: [INT, INT], result: INT },
  fallocate: { parameters: [INT, INT, LONG, LONG], result: INT },
  fcntl: { parameters: [INT, INT, INT], result: INT },
  getpeername: { parameters: [INT, BUFFER, BUFFER], result: INT },
  getrlimit: { parameters: [INT, BUFFER], result: INT },
  getsockname: { parameters: [INT, BUFFER, BUFFER], result: INT },
  getsockopt: { parameters: [INT, INT, INT, BUFFER, BUFFER], result: INT },
  inet_ntop: { parameters: [INT, BUFFER, BUFFER, SIZE], result: "void" },
  madvise: { parameters: [BUFFER, SIZE, INT], result: INT },
  poll: { parameters: [BUFFER, SIZE, INT], result: INT },
  posix_fadvise: { parameters: [INT, LONG, LONG, INT], result: INT },
  preadv2: { parameters: [INT, BUFFER, INT, LONG, INT], result: INT },
  read: { parameters: [INT, BUFFER, SIZE], result: INT },
  recv: { parameters: [INT, BUFFER, SIZE, INT], result: INT },
  recvmsg: { parameters: [INT, BUFFER, INT], result: INT },
  send: { parameters: [INT, BUFFER, SIZE, INT], result: INT },
  sendmsg: { parameters: [INT, BUFFER, INT], result: INT },
  setsockopt: { parameters: [INT, INT, INT, BUFFER, INT], result: INT },
  shutdown: { parameters: [INT, INT], result: INT },
  timerfd_create: { parameters: [INT, INT], result: INT },
  timerfd_settime: { parameters: [INT, INT, BUFFER, BUFFER], result: INT },
  write: { parameters: [INT, BUFFER, SIZE], result: INT },
  getpagesize: { parameters: [], result: INT },
  memmem: { parameters: [BUFFER, SIZE, BUFFER, SIZE], result: "pointer" },
  malloc_trim: { parameters: [SIZE], result: INT },
  mallopt: { parameters: [INT, INT], result: INT },
  errnoAddress: { name: "__errno_location", parameters: [], result: LONG },
  copyFrom: { name: "memcpy", parameters: [BUFFER, LONG, SIZE], result: "void" },
  /** Used to get a buffer's address, because memmove returns its first argument. */
  memmove: { parameters: [BUFFER, BUFFER, SIZE], result: LONG },
  // glibc has no wrappers for these. The first argument is the number of the system call.
  io_uring_setup: { name: "syscall", parameters: [INT, INT, BUFFER], result: INT },
  io_uring_register: { name: "syscall", parameters: [INT, INT, INT, BUFFER, INT], result: INT },
  io_uring_enter: {
    name: "syscall",
    parameters: [INT, INT, INT, INT, INT, LONG, LONG],
    result: INT,
  },
  io_setup: { name: "syscall", parameters: [INT, INT, BUFFER], result: INT },
  io_submit: { name: "syscall", parameters: [INT, LONG, SIZE, BUFFER], result: INT },
  io_getevents: { name: "syscall", parameters: [INT, LONG, SIZE, SIZE, BUFFER, SIZE], result: INT },
} as const;

export type Libc = Deno.DynamicLibrary<typeof SYMBOLS>["symbols"];

export const EINTR = 4, EAGAIN = 11, ENOMEM = 12, EBUSY = 16, EEXIST = 17, ECANCELED = 125;
export const O_NONBLOCK = 0x800, O_CLOEXEC = 0x80000, MSG_NOSIGNAL = 0x4000;
export const F_DUPFD_CLOEXEC = 1030;

const ERROR_NAMES: Readonly<Record<number, string>> = {
  1: "EPERM",
  13: "EACCES",
  22: "EINVAL",
  23: "ENFILE",
  24: "EMFILE",
  32: "EPIPE",
  38: "ENOSYS",
  104: "ECONNRESET",
  110: "ETIMEDOUT",
  [EAGAIN]: "EAGAIN",
  [ENOMEM]: "ENOMEM",
  [ECANCELED]: "ECANCELED",
};

let libc: Libc | null = null;
let errnoAddress = 0n;
const errnoCopy = new Int32Array(new ArrayBuffer(4));

/** The bound functions, or null until `bindLibc()` has succeeded in this thread. */
export function boundLibc(): Libc | null {
  return libc;
}

/** Binds the functions for this thread. Returns why that is not possible, or null. */
export function bindLibc(): string | null {
  if (libc !== null) return null;
  const opened = openLibc(SYMBOLS);
  if (typeof opened === "string") return opened;
  libc = opened;
  errnoAddress = libc.errnoAddress();
  return null;
}

/** Returns symbols of the C library, or the reason why they are not available. */
export function openLibc<Symbols extends Deno.ForeignLibraryInterface>(
  symbols: Symbols,
): Deno.StaticForeignLibraryInterface<Symbols> | string {
  if (!platform.hasLinuxSystemCalls) return `${platform.name} is not supported`;
  if (isPublicOnly) return "MAYFLY_PUBLIC_RUNTIME is set";
  if (adapter?.ffiProblem) return adapter.ffiProblem;
  // Check the permission first, because `dlopen()` would prompt on a terminal.
  const paths = LIBC_PATHS.filter((path) =>
    Deno.permissions.querySync({ name: "ffi", path }).state === "granted"
  );
  if (paths.length === 0) return "the FFI permission is not granted";
  for (const path of paths) {
    try {
      return Deno.dlopen(path, symbols).symbols;
    } catch {
      // The path belongs to another distribution, so try the next.
    }
  }
  return `glibc was not found at ${paths.join(", ")}`;
}

/** Revokes the FFI permission, so that no thread of the process can load native code any more. */
export function revokeFfi(): void {
  Deno.permissions.revokeSync({ name: "ffi" });
}

/** The error of the call that has just failed. */
export function errno(): number {
  libc!.copyFrom(errnoCopy, errnoAddress, 4);
  return errnoCopy[0];
}

export function systemError(call: string, number: number = errno()): Error {
  return new Error(`${call} failed with ${ERROR_NAMES[number] ?? `error ${number}`}`);
}

/** Returns the result of a call, or throws if it reports a failure. */
export function checked(call: string, result: number): number {
  if (result < 0) throw systemError(call);
  return result;
}

/** The address of each buffer. It is looked up only once, because a buffer's bytes never move. */
const addresses = new WeakMap<ArrayBufferLike, number>();

/**
 * The address of a view's first byte. It is valid while the buffer is referenced and not detached.
 */
export function addressOf(view: ArrayBufferView): number {
  const { buffer } = view;
  let address = addresses.get(buffer);
  if (address === undefined) {
    const source = view as BufferSource;
    address = Number(libc!.memmove(source, source, 0)) - view.byteOffset;
    addresses.set(buffer, address);
  }
  return address + view.byteOffset;
}

/** Stores an address or a length in two 32-bit words. */
export function storeLong(words: Uint32Array, at: number, value: number): void {
  words[at] = value;
  words[at + 1] = value / 0x1_0000_0000;
}

const ONE = new BigUint64Array([1n]);

/** Makes an eventfd readable. Does nothing in a thread that has not bound the functions. */
export function signalEventFd(fd: number): void {
  libc?.write(fd, ONE, 8);
}
