// The functions of `register_kernel.wat`, which merge, pack and count HyperLogLog registers.
// They work only in the thread-local WebAssembly memory, so each caller also has a plain loop.
import { instantiate, isFastCopy } from "../../bytes/shared_copy.ts";
import { REGISTER_KERNEL_CODE } from "./register_kernel_code.ts";

/** The kernel's functions. `registers` and `packed` are offsets in the buffer. */
export interface RegisterKernel {
  merge(registers: number, packed: number): void;
  pack(registers: number, packed: number): number;
  count(registers: number, value: number): number;
}

let kernel: RegisterKernel | null = null;

/** Returns the functions, or null if they cannot reach these arrays. */
export function kernelFor(
  registers: Uint8Array,
  sketch: Uint8Array = registers,
): RegisterKernel | null {
  if (!isFastCopy(registers) || !isFastCopy(sketch)) return null;
  return kernel ??= instantiate(REGISTER_KERNEL_CODE) as unknown as RegisterKernel;
}
