// The runtime's zstd, one call after the other in one context of each direction; knows nothing of what it compresses.
//
// The functions of `node:zlib` make a stream and a context anew for each call: 17 µs of CPU for 1 KiB decompressed and 27
// compressed, against 5 and 8 in a context that is reset (Deno 2.9.6). The way there is the stream's own handle, which
// is no public interface: where it is not as expected, the functions are called.
import type { Buffer } from "node:buffer";
import type { Transform } from "node:stream";
import process from "node:process";
import { isPublicOnly } from "./public_only.ts";

type Zlib = typeof import("node:zlib");

let module: Zlib | null = null;

/** The module `node:zlib`, loaded with its first use: 3 MB in each thread, and many servers never need it. */
export function zlib(): Zlib {
  return module ??= process.getBuiltinModule("node:zlib") as Zlib;
}

/** Numbers of zstd's own interface, as in `zlib.constants`: to end the frame, and the parameter for the level. */
const ZSTD_E_END = 2;
const ZSTD_C_COMPRESSION_LEVEL = 100;
/** Level 3, the usual one, takes twice the time at 1 KiB and wins 0 to 3 % of the plain length. */
const PARAMS = { [ZSTD_C_COMPRESSION_LEVEL]: 1 };
/** Calls for one value: a block holds 128 KiB, more than the longest value. */
const CALLS_MAX = 8;
/** What tells that the handles are as they are taken to be. */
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

/** One direction; after `call()` the state tells what is left of output and input. */
class Context {
  readonly #handle: Handle;
  readonly #state: Uint32Array;

  constructor(readonly stream: Transform) {
    // Input that is no frame destroys the stream, and tells so once more when nobody waits for it.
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

  /** Bytes written to `into`; −1 if they do not fit. Throws if the input is no frame, and is of no use then. */
  call(from: Uint8Array, into: Uint8Array): number {
    let outputLeft = into.length, inputLeft = from.length;
    this.#handle.reset();
    // A call may end early where a window does.
    for (let calls = 0; calls < CALLS_MAX && inputLeft > 0 && outputLeft > 0; calls++) {
      const fromAt = from.length - inputLeft, intoAt = into.length - outputLeft;
      this.#handle.writeSync(ZSTD_E_END, from, fromAt, inputLeft, into, intoAt, outputLeft);
      [outputLeft, inputLeft] = this.#state;
    }
    // A full buffer may be all of it, or not.
    return inputLeft !== 0 || outputLeft === 0 ? -1 : into.length - outputLeft;
  }
}

interface Contexts {
  readonly compressing: Context;
  readonly decompressing: Context;
}

/** Made with the first value, as most threads and servers have none; null: they cannot be had. */
let contexts: Contexts | null | undefined;

function openContexts(): Contexts | null {
  if (isPublicOnly) return null;
  try {
    const made = {
      compressing: new Context(zlib().createZstdCompress({ params: PARAMS })),
      decompressing: new Context(zlib().createZstdDecompress()),
    };
    const frame = new Uint8Array(PROBE.length), plain = new Uint8Array(PROBE.length + 1);
    // Twice, with too little room in between.
    for (let tries = 0; tries < 2; tries++) {
      const count = made.compressing.call(PROBE, frame);
      if (count <= 0 || made.compressing.call(PROBE, plain.subarray(0, 8)) >= 0) return null;
      if (made.decompressing.call(frame.subarray(0, count), plain) !== PROBE.length) return null;
      if (!PROBE.every((byte, i) => byte === plain[i])) return null;
    }
    return made;
  } catch {
    return null;
  }
}

/** Compresses into `into`; gives the bytes written, −1 if there are as many as find room, or more. */
export function zstdCompressInto(plain: Uint8Array, into: Uint8Array): number {
  if (contexts === undefined) contexts = openContexts();
  return contexts?.compressing.call(plain, into) ?? compressByFunction(plain, into);
}

/**
 * Decompresses into `into`; gives the bytes written, −1 if there are as many as find room, or it is no frame. Of a frame
 * that is cut it is −1 or less than all.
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

/** The same without a context: exported for tests. */
export function compressByFunction(plain: Uint8Array, into: Uint8Array): number {
  return taken(() => zlib().zstdCompressSync(plain, { params: PARAMS }), into);
}

export function decompressByFunction(frame: Uint8Array, into: Uint8Array): number {
  return taken(() => zlib().zstdDecompressSync(frame, { maxOutputLength: into.length }), into);
}

function taken(make: () => Buffer, into: Uint8Array): number {
  try {
    const made = make();
    if (made.length >= into.length) return -1;
    into.set(made);
    return made.length;
  } catch {
    return -1;
  }
}
