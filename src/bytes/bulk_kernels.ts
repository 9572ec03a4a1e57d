// The functions of `bulk_kernels.wat`, which count, combine and hash long strings in shared memory.
// They exist only if the store is in WebAssembly memory, so each caller also has a plain loop.
import { BULK_KERNELS_CODE } from "./bulk_kernels_code.ts";
import { instantiate, wasmMemoryOf } from "./shared_copy.ts";

/** The kernels' functions. Addresses are offsets in the buffer. Every count must be above 0. */
export interface BulkKernels {
  countOnes(address: number, count: number): number;
  runLength(address: number, count: number, byte: number): number;
  merge(table: number, to: number, from: number, count: number, isLocal: 0 | 1): void;
  tally(once: number, seen: number, from: number, count: number): void;
  hashBlocks(state: number, count: number): void;
}

/** Below this length, calling a kernel is no faster than a plain loop. */
export const KERNEL_BYTES_MIN = 256;

const instances = new WeakMap<WebAssembly.Memory, BulkKernels>();

/** Returns the functions for a buffer, or null if it is not in shared WebAssembly memory. */
export function kernelsOf(buffer: ArrayBufferLike): BulkKernels | null {
  const memory = wasmMemoryOf(buffer);
  if (memory === null) return null;
  let kernels = instances.get(memory);
  if (kernels === undefined) {
    kernels = instantiate(BULK_KERNELS_CODE, memory) as unknown as BulkKernels;
    instances.set(memory, kernels);
  }
  return kernels;
}
