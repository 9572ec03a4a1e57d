// Tells the kernel how ranges of shared memory are used, through madvise(2).
import { addressOf, type Libc } from "./libc.ts";

const MADV_DONTNEED = 4, MADV_HUGEPAGE = 14, MADV_NOHUGEPAGE = 15;

/** Each method applies only to the operating system's pages that lie wholly inside `bytes`. Failures are harmless. */
export class MemoryAdvice {
  readonly #libc: Libc;
  readonly #pageBytes: number;

  constructor(libc: Libc) {
    this.#libc = libc;
    this.#pageBytes = libc.getpagesize();
  }

  /** Returns the memory to the system. It reads as zeros afterwards. */
  release(bytes: Uint8Array): void {
    this.#advise(bytes, MADV_DONTNEED);
  }

  useHugePages(bytes: Uint8Array, isOn: boolean): void {
    this.#advise(bytes, isOn ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
  }

  /** Returns what the C library's allocator holds unused. */
  trimAllocator(): void {
    this.#libc.malloc_trim(0);
  }

  #advise(bytes: Uint8Array, advice: number): void {
    const pageBytes = this.#pageBytes, address = addressOf(bytes);
    const start = Math.ceil(address / pageBytes) * pageBytes;
    const end = Math.floor((address + bytes.length) / pageBytes) * pageBytes;
    if (end > start) {
      this.#libc.madvise(bytes.subarray(start - address) as BufferSource, end - start, advice);
    }
  }
}
