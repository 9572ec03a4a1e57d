// Fast copies between shared memory and thread-local memory.
//
// V8 copies a SharedArrayBuffer word by word, or byte by byte if the two sides are aligned
// differently. WebAssembly's memory.copy runs at native speed, and takes a half or a fifth of that
// time respectively. The store therefore lives in WebAssembly memory, and so do the busiest
// thread-local buffers.
import { SHARED_COPY_CODE } from "./shared_copy_code.ts";

const WASM_PAGE_BYTES = 65_536;
/** The size of the thread-local WebAssembly memory. Its pages are committed on first use. */
const LOCAL_BYTES = 208 * WASM_PAGE_BYTES;
/** The largest memory that the runtime supports: 16 GiB. */
const SHARED_PAGES_MAX = 262_144;
const STEP_BYTES = 16_384;
/** Up to this length, V8's own copy is just as fast. */
const DIRECT_BYTES_MAX = 256;
/** Up to this many words, a loop moves them faster than a call. */
const LOOP_WORDS_MAX = 32;
/** Likewise for bytes. */
const LOOP_BYTES_MAX = 80;
const LINE_BYTES = 64;
/**
 * How far past a page boundary the C library places a large SharedArrayBuffer. Regions of
 * WebAssembly memory start there too, so that one layout aligns data to cache lines in both.
 */
const START_BYTES = 16;

/** Memory that can be posted to other threads. */
type SharedMemory = WebAssembly.Memory | SharedArrayBuffer;

/** A region of shared memory. */
export interface SharedBytes {
  readonly memory: SharedMemory;
  readonly start: number;
  readonly length: number;
}

type Copy = (from: number, to: number, count: number) => void;

interface Copies {
  readonly memory: WebAssembly.Memory;
  readonly buffer: ArrayBufferLike;
  /** `take` copies from the shared to the thread-local memory, and `put` the other way. */
  readonly take: Copy;
  readonly put: Copy;
  /** Copies within the shared memory. */
  readonly move: Copy;
}

const copiesByMemory: Copies[] = [];
/** The thread-local memory. Null until this thread opens a shared WebAssembly memory. */
let own: WebAssembly.Memory | null = null;
let localBuffer: ArrayBuffer | null = null;
let localUsedBytes = 2 * STEP_BYTES;
/** The start of `own`: a bounce buffer for copies between shared memory and ordinary buffers. */
let bounce = new Uint8Array(0);
let scratch = new Uint8Array(0);

/**
 * Reserves `count` zeroed regions of shared memory. Throws a RangeError if address space runs out.
 *
 * With `isWasm` they are in WebAssembly memory, for fast copies. Each such memory causes a garbage
 * collection in every thread, so many regions share one, and it suits only long-lived data.
 */
export function createSharedBytes(count: number, length: number, isWasm: boolean): SharedBytes[] {
  if (isWasm) {
    try {
      return createWasmBytes(count, length);
    } catch {
      // Fall back: address space may be limited, or the runtime may lack 64-bit memories.
    }
  }
  return Array.from(
    { length: count },
    () => ({ memory: new SharedArrayBuffer(length), start: 0, length }),
  );
}

function createWasmBytes(count: number, length: number): SharedBytes[] {
  const pagesEach = Math.ceil((START_BYTES + length) / WASM_PAGE_BYTES), pieces: SharedBytes[] = [];
  const countEach = Math.max(1, Math.floor(SHARED_PAGES_MAX / pagesEach));
  while (pieces.length < count) {
    const countHere = Math.min(countEach, count - pieces.length);
    const pages = BigInt(pagesEach * countHere);
    const memory = new WebAssembly.Memory({
      address: "i64",
      initial: pages,
      maximum: pages,
      shared: true,
    } as unknown as WebAssembly.MemoryDescriptor);
    for (let i = 0; i < countHere; i++) {
      pieces.push({ memory, start: i * pagesEach * WASM_PAGE_BYTES + START_BYTES, length });
    }
  }
  return pieces;
}

/** Returns this thread's buffer for a shared memory, and sets up fast copies for it. */
export function openSharedMemory(memory: SharedMemory): SharedArrayBuffer {
  if (memory instanceof SharedArrayBuffer) return memory;
  const buffer = memory.buffer as ArrayBufferLike as SharedArrayBuffer;
  if (copiesOf(buffer) !== null) return buffer;
  const { take, put, move } = instantiate(SHARED_COPY_CODE, memory);
  copiesByMemory.push({ memory, buffer, take: take as Copy, put: put as Copy, move: move as Copy });
  return buffer;
}

/** Lets a memory that `openSharedMemory()` has opened be collected. */
export function closeSharedMemory(memory: SharedMemory): void {
  const index = copiesByMemory.findIndex((copies) => copies.memory === memory);
  if (index >= 0) copiesByMemory.splice(index, 1);
}

/**
 * Instantiates a WebAssembly module from Base64. The module may import the shared `memory` and this
 * thread's local memory.
 */
export function instantiate(base64: string, memory?: WebAssembly.Memory): WebAssembly.Exports {
  const code = Uint8Array.fromBase64(base64);
  const imports = { shared: { memory: memory! }, own: { memory: own ??= createLocalMemory() } };
  return new WebAssembly.Instance(new WebAssembly.Module(code), imports).exports;
}

/** Returns the WebAssembly memory of a buffer that `openSharedMemory()` has returned, or null. */
export function wasmMemoryOf(buffer: ArrayBufferLike): WebAssembly.Memory | null {
  return copiesOf(buffer)?.memory ?? null;
}

/**
 * Returns 16 KiB of the thread-local WebAssembly memory, for use within one synchronous function.
 * Empty until this thread has opened a shared WebAssembly memory.
 */
export function localScratch(): Uint8Array<ArrayBuffer> {
  return scratch;
}

function createLocalMemory(): WebAssembly.Memory {
  const pages = LOCAL_BYTES / WASM_PAGE_BYTES;
  const memory = new WebAssembly.Memory({ initial: pages, maximum: pages });
  localBuffer = memory.buffer as ArrayBuffer;
  bounce = new Uint8Array(localBuffer, 0, STEP_BYTES);
  scratch = new Uint8Array(localBuffer, STEP_BYTES, STEP_BYTES);
  return memory;
}

/**
 * Allocates a buffer in the thread-local WebAssembly memory, which is copied to and from shared
 * memory in one step. Returns an ordinary buffer if that memory is full. The space is never freed,
 * so use this only for permanent buffers.
 */
export function createFastCopyBytes(count: number): Uint8Array<ArrayBuffer> {
  if (localBuffer === null || localUsedBytes + count > LOCAL_BYTES) return new Uint8Array(count);
  const bytes = new Uint8Array(localBuffer, localUsedBytes, count);
  localUsedBytes += Math.ceil(count / LINE_BYTES) * LINE_BYTES;
  return bytes;
}

/** Whether the buffer is in the thread-local WebAssembly memory. */
export function isFastCopy(bytes: Uint8Array): boolean {
  return bytes.buffer === localBuffer;
}

function copiesOf(buffer: ArrayBufferLike): Copies | null {
  for (let i = 0; i < copiesByMemory.length; i++) {
    if (copiesByMemory[i].buffer === buffer) return copiesByMemory[i];
  }
  return null;
}

/** Copies shared bytes into `to` at `at`. */
export function copyFromShared(from: Uint8Array, to: Uint8Array, at: number): void {
  if (from.length <= DIRECT_BYTES_MAX) to.set(from, at);
  else copyOut(from, 0, from.length, to, at);
}

/**
 * Like `copyFromShared()` for `count` bytes at `start`. It avoids creating a view, which costs as
 * much as copying 4 KB. A torn read may pass a range that is out of bounds, which is not copied.
 */
export function copyOut(
  from: Uint8Array,
  start: number,
  count: number,
  to: Uint8Array,
  at: number,
): void {
  if (start < 0 || start + count > from.byteLength) return;
  // WebAssembly checks only the end of its memory, so an overrun could reach another client's
  // buffer.
  if (at + count > to.byteLength) throw new RangeError("a copy is longer than what it goes to");
  if (count <= LOOP_BYTES_MAX) return copyEach(from, start, count, to, at);
  const copies = count > DIRECT_BYTES_MAX ? copiesOf(from.buffer) : null;
  if (copies === null) return to.set(from.subarray(start, start + count), at);
  start += from.byteOffset;
  if (to.buffer === localBuffer) return copies.take(start, to.byteOffset + at, count);
  for (let done = 0; done < count; done += STEP_BYTES) {
    const step = Math.min(STEP_BYTES, count - done);
    copies.take(start + done, 0, step);
    to.set(step === STEP_BYTES ? bounce : bounce.subarray(0, step), at + done);
  }
}

/** Copies `count` bytes at `start` into shared bytes at `at`. The ranges must not overlap. */
export function copyIn(
  from: Uint8Array,
  start: number,
  count: number,
  to: Uint8Array,
  at: number,
): void {
  if (at + count > to.length) throw new RangeError("a copy is longer than what it goes to");
  if (count <= LOOP_BYTES_MAX) return copyEach(from, start, count, to, at);
  const copies = count > DIRECT_BYTES_MAX ? copiesOf(to.buffer) : null;
  if (copies === null) return to.set(from.subarray(start, start + count), at);
  at += to.byteOffset;
  const { buffer } = from;
  if (buffer === localBuffer) return copies.put(from.byteOffset + start, at, count);
  if (buffer === copies.buffer) return copies.move(from.byteOffset + start, at, count);
  for (let done = 0; done < count; done += STEP_BYTES) {
    const step = Math.min(STEP_BYTES, count - done);
    copyOut(from, start + done, step, bounce, 0);
    copies.put(0, at + done, step);
  }
}

function copyEach(
  from: Uint8Array,
  start: number,
  count: number,
  to: Uint8Array,
  at: number,
): void {
  for (let i = 0; i < count; i++) to[at + i] = from[start + i];
}

/**
 * Like `words.copyWithin()`, which in shared memory moves single bytes unless the distance is a
 * multiple of 8.
 */
export function moveWords(words: Int32Array, to: number, from: number, end: number): void {
  const count = end - from;
  if (count > LOOP_WORDS_MAX) {
    const copies = copiesOf(words.buffer), start = words.byteOffset;
    if (copies === null || Math.min(from, to) < 0 || Math.max(from, to) + count > words.length) {
      words.copyWithin(to, from, end);
    } else copies.move(start + from * 4, start + to * 4, count * 4);
  } else if (to < from) { for (let i = 0; i < count; i++) words[to + i] = words[from + i]; }
  else for (let i = count - 1; i >= 0; i--) words[to + i] = words[from + i];
}
