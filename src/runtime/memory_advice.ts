// Tells the kernel how ranges of shared memory are used, through madvise(2).
import { addressOf, type Libc } from "./libc.ts";

const MADV_DONTNEED = 4, MADV_HUGEPAGE = 14, MADV_NOHUGEPAGE = 15;
/**
 * Huge pages are used only with this base page size. With larger base pages, as on some arm64
 * kernels, a huge page has 32 or 512 MiB instead of 2.
 */
const HUGE_PAGES_BASE_BYTES = 4096;
/** A longer range takes several calls, because the binding passes its size in 32 bits. */
const CALL_BYTES_MAX = 2 ** 30;

/**
 * Each method applies only to the operating system's pages that lie wholly inside `bytes`. Failures
 * are harmless.
 */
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
    const isWanted = isOn && this.#pageBytes === HUGE_PAGES_BASE_BYTES;
    this.#advise(bytes, isWanted ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
  }

  /** Returns the C allocator's unused memory to the system. */
  trimAllocator(): void {
    this.#libc.malloc_trim(0);
  }

  #advise(bytes: Uint8Array, advice: number): void {
    const pageBytes = this.#pageBytes, address = addressOf(bytes);
    const start = Math.ceil(address / pageBytes) * pageBytes;
    const end = Math.floor((address + bytes.byteLength) / pageBytes) * pageBytes;
    for (let at = start; at < end; at += CALL_BYTES_MAX) {
      const range = bytes.subarray(at - address, Math.min(at + CALL_BYTES_MAX, end) - address);
      this.#libc.madvise(range as BufferSource, range.length, advice);
    }
  }
}
