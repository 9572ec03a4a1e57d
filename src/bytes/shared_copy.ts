// Copies of bytes between memory that threads share and a thread's own; knows neither layout nor owner.
//
// V8 copies a buffer that threads share word by word, and byte by byte unless both sides have the same offset within a word.
// WebAssembly copies between its memories as fast as the processor can: in half and in a fifth of that time. So the memory
// of a server's store is one of WebAssembly, and so are the buffers to and from which most is copied.
import { SHARED_COPY_CODE } from "./shared_copy_code.ts";

const WASM_PAGE_BYTES = 65_536;
/** A thread's own memory: the buffers between which and shared memory most is copied. It is touched as they are used. */
const OWN_BYTES = 200 * WASM_PAGE_BYTES;
/** The longest memory that the runtime makes: 16 GiB. */
const SHARED_PAGES_MAX = 262_144;
const STEP_BYTES = 16_384;
/** Up to here a copy by V8 is as quick. */
const DIRECT_BYTES_MAX = 256;
const LINE_BYTES = 64;

/** Memory that can be posted to other threads. */
type SharedMemory = WebAssembly.Memory | SharedArrayBuffer;

/** A piece of it. */
export interface SharedBytes {
  readonly memory: SharedMemory;
  readonly start: number;
  readonly length: number;
}

type Copy = (from: number, to: number, count: number) => void;

interface Copies {
  readonly buffer: ArrayBufferLike;
  /** From the shared memory to this thread's own, and back. */
  readonly take: Copy;
  readonly put: Copy;
}

const opened: Copies[] = [];
/** This thread's own memory; null: it has opened no shared one. */
let own: WebAssembly.Memory | null = null;
let ownBuffer: ArrayBuffer | null = null;
let ownUsed = STEP_BYTES;
/** Its first bytes: what is on the way between shared memory and another buffer. */
let passing = new Uint8Array(0);

/**
 * Reserves pieces of memory that threads share; all of it is 0. Throws RangeError if address space runs out. `isQuick`: copies
 * are to take the short way. V8 collects garbage for each such memory, in each thread, so it is for what lasts, and many pieces
 * are in one.
 */
export function createSharedBytes(count: number, length: number, isQuick: boolean): SharedBytes[] {
  if (isQuick) {
    try {
      return createQuickBytes(count, length);
    } catch {
      // A system may limit address space, or the runtime not have such memories.
    }
  }
  return Array.from(
    { length: count },
    () => ({ memory: new SharedArrayBuffer(length), start: 0, length }),
  );
}

function createQuickBytes(count: number, length: number): SharedBytes[] {
  const pagesEach = Math.ceil(length / WASM_PAGE_BYTES), pieces: SharedBytes[] = [];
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
      pieces.push({ memory, start: i * pagesEach * WASM_PAGE_BYTES, length });
    }
  }
  return pieces;
}

/** The memory that such pieces are in, for this thread. */
export function openSharedMemory(memory: SharedMemory): SharedArrayBuffer {
  if (memory instanceof SharedArrayBuffer) return memory;
  const buffer = memory.buffer as ArrayBufferLike as SharedArrayBuffer;
  if (copiesOf(buffer) !== null) return buffer;
  own ??= createOwn();
  const code = Uint8Array.from(atob(SHARED_COPY_CODE), (each) => each.charCodeAt(0));
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(code), {
    shared: { memory },
    own: { memory: own },
  });
  opened.push({ buffer, take: exports.take as Copy, put: exports.put as Copy });
  return buffer;
}

function createOwn(): WebAssembly.Memory {
  const pages = OWN_BYTES / WASM_PAGE_BYTES;
  const memory = new WebAssembly.Memory({ initial: pages, maximum: pages });
  ownBuffer = memory.buffer as ArrayBuffer;
  passing = new Uint8Array(ownBuffer, 0, STEP_BYTES);
  return memory;
}

/**
 * A buffer between which and shared memory bytes are copied in one step, while there is room for more of them; else one like
 * others. It is never given back, so it is for who keeps it.
 */
export function createNearBytes(count: number): Uint8Array<ArrayBuffer> {
  if (ownBuffer === null || ownUsed + count > OWN_BYTES) return new Uint8Array(count);
  const bytes = new Uint8Array(ownBuffer, ownUsed, count);
  ownUsed += Math.ceil(count / LINE_BYTES) * LINE_BYTES;
  return bytes;
}

/** Whether `createNearBytes()` had room for it. */
export function isNear(bytes: Uint8Array): boolean {
  return bytes.buffer === ownBuffer;
}

function copiesOf(buffer: ArrayBufferLike): Copies | null {
  for (let i = 0; i < opened.length; i++) if (opened[i].buffer === buffer) return opened[i];
  return null;
}

/** Copies shared bytes to `to`, from `at` on. */
export function copyFromShared(from: Uint8Array, to: Uint8Array, at: number): void {
  if (from.length <= DIRECT_BYTES_MAX) to.set(from, at);
  else copyOut(from, 0, from.length, to, at);
}

/**
 * The same for `count` bytes of them from `start` on, without a view of their own: that costs as much as to copy 4 KB. What is
 * torn may reach beyond the memory, and then is not copied.
 */
export function copyOut(
  from: Uint8Array,
  start: number,
  count: number,
  to: Uint8Array,
  at: number,
): void {
  const copies = copiesOf(from.buffer);
  if (copies === null) return to.set(from.subarray(start, start + count), at);
  if (start < 0 || start + count > from.length) return;
  // Behind it may be another client's buffer, and WebAssembly knows the end of the memory alone.
  if (at + count > to.length) throw new RangeError("a copy is longer than what it goes to");
  start += from.byteOffset;
  if (to.buffer === ownBuffer) return copies.take(start, to.byteOffset + at, count);
  for (let done = 0; done < count; done += STEP_BYTES) {
    const step = Math.min(STEP_BYTES, count - done);
    copies.take(start + done, 0, step);
    to.set(step === STEP_BYTES ? passing : passing.subarray(0, step), at + done);
  }
}

/** Copies bytes into shared ones, of which there are as many. */
export function copyToShared(from: Uint8Array, to: Uint8Array): void {
  if (from.length <= DIRECT_BYTES_MAX) to.set(from);
  else copyIn(from, 0, from.length, to, 0);
}

/** The same for `count` bytes from `start` on, to those from `at` on. */
export function copyIn(
  from: Uint8Array,
  start: number,
  count: number,
  to: Uint8Array,
  at: number,
): void {
  const copies = copiesOf(to.buffer);
  if (copies === null) return to.set(from.subarray(start, start + count), at);
  if (at + count > to.length) throw new RangeError("a copy is longer than what it goes to");
  at += to.byteOffset;
  if (from.buffer === ownBuffer) return copies.put(from.byteOffset + start, at, count);
  for (let done = 0; done < count; done += STEP_BYTES) {
    const step = Math.min(STEP_BYTES, count - done);
    passing.set(from.subarray(start + done, start + done + step));
    copies.put(0, at + done, step);
  }
}
