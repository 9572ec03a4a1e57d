// One thread's view of a version's pages in shared memory.
//
// The first worker counts the memory in steps as it reads the pages in. Any worker may free it without
// asking, so that a write need not wait. A worker that is reading it then sees zeros, and afterwards
// that it was freed.
import { releasePages } from "../../bytes/mapped_bytes.ts";
import {
  closeSharedMemory,
  createSharedBytes,
  openSharedMemory,
  type SharedBytes,
} from "../../bytes/shared_copy.ts";
import { type ResidentPages, SEGMENT_BITS } from "../../commands/tables/version_memory.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { Store } from "../../store/store.ts";
import {
  type FileDescription,
  type FileIndex,
  PACKED_UNIT_BITS,
} from "../../table_format/file_format.ts";
import type { ByteSource } from "../../table_format/file_reading.ts";
import { TableError } from "../../table_format/table_error.ts";
import { SLACK_BYTES, WordBuffer } from "../../table_format/word_buffer.ts";

/** The words of the state: the counted units of memory or FREED, and 1 once all pages are there. */
const UNITS = 0;
const IS_FILLED = 1;
const FREED = -1;
/**
 * Long rows are copied a third faster out of WebAssembly memory. But a process can have only few of
 * those, and each causes a garbage collection.
 */
const WASM_BYTES_MIN = 32 * 2 ** 20;

/** It can be posted to other threads. */
export interface PagesMemory {
  readonly bytes: number;
  readonly segments: readonly SharedBytes[];
  readonly state: Int32Array;
}

/** Reserves address space. Throws a `TableError` if there is none. */
export function createPagesMemory(
  { unitCount, unitBits }: FileDescription,
  { pageBytesMax }: FileIndex,
): PagesMemory {
  const bytes = unitCount * 2 ** unitBits;
  const segmentBytes = 2 ** SEGMENT_BITS;
  const length = Math.min(bytes, segmentBytes + pageBytesMax) + SLACK_BYTES;
  const isWasm = unitBits === PACKED_UNIT_BITS && bytes >= WASM_BYTES_MIN;
  try {
    const segments = createSharedBytes(Math.ceil(bytes / segmentBytes), length, isWasm);
    return { bytes, segments, state: new Int32Array(new SharedArrayBuffer(8)) };
  } catch (error) {
    throw new TableError(`its memory cannot be reserved: ${(error as Error).message}`);
  }
}

export class SharedPages implements ResidentPages {
  readonly bytes: number;
  readonly segments: readonly WordBuffer[];
  readonly #memory: PagesMemory;
  readonly #state: Int32Array;
  readonly #account: Store["account"];

  constructor(memory: PagesMemory, account: Store["account"]) {
    this.bytes = memory.bytes;
    this.segments = memory.segments.map(({ memory, start, length }) =>
      new WordBuffer(new Uint8Array(openSharedMemory(memory), start, length))
    );
    this.#memory = memory;
    this.#state = memory.state;
    this.#account = account;
  }

  get isReadable(): boolean {
    return Atomics.load(this.#state, IS_FILLED) === 1 && !this.isFreed;
  }

  get isFreed(): boolean {
    return Atomics.load(this.#state, UNITS) === FREED;
  }

  /** Counts more of the memory as used. Returns false if it has been freed. */
  count(units: number): boolean {
    const before = Atomics.load(this.#state, UNITS);
    if (before === FREED) return false;
    this.#account.addResident(units);
    if (Atomics.compareExchange(this.#state, UNITS, before, before + units) === before) return true;
    this.#account.addResident(-units);
    return false;
  }

  /** Stands for a file's pages. Only the first page of each read is sure to be whole, unless it was freed. */
  sourceFor({ fileName, bytes }: ByteSource): ByteSource {
    const { segments } = this;
    function* read(into: Uint8Array, offset: number): WaitingWork {
      const start = offset % 2 ** SEGMENT_BITS;
      const { u8 } = segments[Math.floor(offset / 2 ** SEGMENT_BITS)];
      into.set(u8.subarray(start, start + into.length));
      yield null;
    }
    return { fileName, bytes, read };
  }

  markFilled(): void {
    Atomics.store(this.#state, IS_FILLED, 1);
  }

  /** It may be repeated. Without FFI, the memory is returned once every thread has closed its view. */
  free(): void {
    const units = Atomics.exchange(this.#state, UNITS, FREED);
    if (units !== FREED) this.#account.addResident(-units);
    for (const { u8 } of this.segments) releasePages(u8);
  }

  close(): void {
    for (const { memory } of this.#memory.segments) closeSharedMemory(memory);
  }
}
