// Finds the end of a long JSON array, object or string with `container_end.wat`, ten times faster
// than a loop over bytes.
import { CONTAINER_END_CODE } from "./container_end_code.ts";

const BLOCK_BYTES = 64;
/**
 * The text is copied in windows that double, so little is copied beyond the end. Both window sizes
 * are multiples of a block.
 */
const WINDOW_BYTES_MIN = 1024, WINDOW_BYTES_MAX = 16_384;

interface Scanner {
  readonly window: Uint8Array;
  start(depth: number): void;
  scan(length: number): number;
  findQuote(length: number): number;
}

let scanner: Scanner | null | undefined;

/** Returns false if there is no address space for the WebAssembly memory. */
export function hasScanner(): boolean {
  try {
    if (scanner === undefined) scanner = createScanner();
  } catch {
    scanner = null;
  }
  return scanner !== null;
}

function createScanner(): Scanner {
  const code = Uint8Array.fromBase64(CONTAINER_END_CODE);
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(code));
  const window = new Uint8Array((exports.memory as WebAssembly.Memory).buffer);
  return { ...exports as unknown as Scanner, window };
}

/**
 * The offset after the bracket that closes `depth` open containers. `at` must be outside of
 * strings, and `hasScanner()` must have returned true.
 */
export function containerEnd(text: Uint8Array, at: number, depth: number): number {
  const { start, scan } = scanner!;
  start(depth);
  for (let size = WINDOW_BYTES_MIN; at < text.length; size = Math.min(WINDOW_BYTES_MAX, size * 2)) {
    const length = loadWindow(text, at, size);
    const end = scan(length);
    if (end >= 0) return at + end;
    at += length;
  }
  return text.length;
}

/**
 * The offset after the quote that closes an open string. The byte at `at` must not be escaped, and
 * `hasScanner()` must have returned true.
 */
export function stringEnd(text: Uint8Array, at: number): number {
  for (let size = WINDOW_BYTES_MIN; at < text.length; size = Math.min(WINDOW_BYTES_MAX, size * 2)) {
    const length = loadWindow(text, at, size);
    const quoteAt = scanner!.findQuote(length);
    at += quoteAt;
    if (quoteAt < length) break;
  }
  return at + 1;
}

/** Copies up to `size` bytes to the scanner, followed by a block of zeros. Returns their number. */
function loadWindow(text: Uint8Array, at: number, size: number): number {
  const { window } = scanner!;
  const length = Math.min(size, text.length - at);
  window.set(text.subarray(at, at + length));
  window.fill(0, length, length + BLOCK_BYTES);
  return length;
}
