// zstd through the runtime, with one reused context for each direction.
//
// The functions of `node:zlib` create a stream and a context per call. For 1 KiB they take 17 µs to
// decompress and 27 µs to compress, against 5 and 8 µs with a reused context (Deno 2.9.6). Reuse
// needs the stream's undocumented handle, so those functions remain as the fallback.
import type { Buffer } from "node:buffer";
import type { Transform } from "node:stream";
import process from "node:process";
import { noteFallback } from "./fallbacks.ts";
import { isPublicOnly } from "./public_only.ts";

type Zlib = typeof import("node:zlib");

let module: Zlib | null = null;

/** Loads `node:zlib` on first use. It takes 3 MB per thread, and many servers never need it. */
export function zlib(): Zlib {
  return module ??= process.getBuiltinModule("node:zlib") as Zlib;
}

/** As in `zlib.constants`. */
const ZSTD_E_END = 2;
const ZSTD_C_COMPRESSION_LEVEL = 100;
/**
 * Compression level 1. The default level 3 takes twice the time at 1 KiB, and saves only another 0
 * to 3 % of the input.
 */
const PARAMS = { [ZSTD_C_COMPRESSION_LEVEL]: 1 };
/** The most zstd calls for one value. Each handles at least a block of 128 KiB. */
const CALLS_MAX = 512;
/** Test input for checking that the handles behave as expected. */
const PROBE = new TextEncoder().encode("mayfly ".repeat(40));

interface Handle {
  reset(): void;
  writeSync(
    flush: number,
    from: Uint8Array,
    fromAt: number,
    fromBytes: number,
    into: Uint8Array,
    intoAt: number,
    intoBytes: number,
  ): void;
}

/** A compression or decompression context. `#state` holds the remaining output and input bytes. */
class Context {
  readonly #handle: Handle;
  readonly #state: Uint32Array;

  constructor(readonly stream: Transform) {
    // Invalid input destroys the stream, which also emits the error asynchronously.
    stream.on("error", () => {});
    const { _handle: handle, _writeState: state } = stream as unknown as {
      _handle?: Partial<Handle>;
      _writeState?: unknown;
    };
    if (typeof handle?.writeSync !== "function" || typeof handle.reset !== "function") {
      throw new TypeError("the runtime's zstd streams lack the expected handle");
    }
    if (!(state instanceof Uint32Array)) {
      throw new TypeError("the runtime's zstd streams lack the expected state");
    }
    this.#handle = handle as Handle;
    this.#state = state;
  }

  /**
   * Returns the bytes written to `into`, or −1 if they do not fit. Throws on an invalid frame,
   * after which the context is unusable.
   */
  call(from: Uint8Array, into: Uint8Array): number {
    let outputLeft = into.length, inputLeft = from.length;
    this.#handle.reset();
    // A call may stop early at the end of a window.
    for (let calls = 0; calls < CALLS_MAX && inputLeft > 0 && outputLeft > 0; calls++) {
      const fromAt = from.length - inputLeft, intoAt = into.length - outputLeft;
      this.#handle.writeSync(ZSTD_E_END, from, fromAt, inputLeft, into, intoAt, outputLeft);
      [outputLeft, inputLeft] = this.#state;
    }
    // With a full buffer, the output may be incomplete.
    return inputLeft !== 0 || outputLeft === 0 ? -1 : into.length - outputLeft;
  }
}

interface Contexts {
  readonly compressing: Context;
  readonly decompressing: Context;
}

/**
 * The reused contexts, or null if they are unavailable. They are created on first use, since most
 * threads never need them.
 */
let contexts: Contexts | null | undefined;

function openContexts(): Contexts | null {
  const opened = testedContexts();
  if (opened === null) noteFallback("zstd");
  return opened;
}

function testedContexts(): Contexts | null {
  if (isPublicOnly) return null;
  try {
    const result = {
      compressing: new Context(zlib().createZstdCompress({ params: PARAMS })),
      decompressing: new Context(zlib().createZstdDecompress()),
    };
    const frame = new Uint8Array(PROBE.length), plain = new Uint8Array(PROBE.length + 1);
    // Test twice, with an overflow in between, to check that a reset works.
    for (let tries = 0; tries < 2; tries++) {
      const count = result.compressing.call(PROBE, frame);
      if (count <= 0 || result.compressing.call(PROBE, plain.subarray(0, 8)) >= 0) return null;
      if (result.decompressing.call(frame.subarray(0, count), plain) !== PROBE.length) return null;
      if (!PROBE.every((byte, i) => byte === plain[i])) return null;
    }
    return result;
  } catch {
    return null;
  }
}

/** Compresses into `into`. Returns the bytes written, or −1 if they would fill or exceed it. */
export function zstdCompressInto(plain: Uint8Array, into: Uint8Array): number {
  if (contexts === undefined) contexts = openContexts();
  return contexts?.compressing.call(plain, into) ?? compressByFunction(plain, into);
}

/**
 * Decompresses into `into`. Returns the bytes written, or −1 if they would fill or exceed it or the
 * frame is invalid. A truncated frame yields −1 or a short count.
 */
export function zstdDecompressInto(frame: Uint8Array, into: Uint8Array): number {
  if (contexts === undefined) contexts = openContexts();
  if (contexts === null) return decompressByFunction(frame, into);
  try {
    return contexts.decompressing.call(frame, into);
  } catch {
    contexts = undefined;
    return -1;
  }
}

/** The fallback without a reused context. Exported for tests. */
export function compressByFunction(plain: Uint8Array, into: Uint8Array): number {
  return copyResult(() => zlib().zstdCompressSync(plain, { params: PARAMS }), into);
}

export function decompressByFunction(frame: Uint8Array, into: Uint8Array): number {
  return copyResult(() => zlib().zstdDecompressSync(frame, { maxOutputLength: into.length }), into);
}

function copyResult(make: () => Buffer, into: Uint8Array): number {
  try {
    const result = make();
    if (result.length >= into.length) return -1;
    into.set(result);
    return result.length;
  } catch {
    return -1;
  }
}
