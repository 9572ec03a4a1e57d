// The system call numbers and structures of Linux AIO. See io_submit(2).

export const AIO_CALLS = Deno.build.arch === "x86_64"
  ? { setup: 206, getEvents: 208, submit: 209 }
  : { setup: 0, getEvents: 4, submit: 2 };

/** Offsets in `struct iocb`, in 32-bit words. The opcode 0 is a read. */
export const IOCB = {
  words: 16,
  userData: 0,
  readFlags: 3,
  opcode: 4,
  fd: 5,
  buffer: 6,
  length: 8,
  offset: 10,
  flags: 14,
  resultFd: 15,
} as const;

/** Offsets in `struct io_event`, in 32-bit words. */
export const IO_EVENT = { words: 8, userData: 0, result: 4 } as const;

/** Makes the kernel signal the eventfd in `resultFd` when the request completes. */
export const FLAG_RESFD = 1;
