// Streaming decompression of gzip and Brotli, which stops where the compressed data ends.
//
// Deno's gunzip fails on bytes that follow the data, and drops its last output. So the framing of
// gzip (RFC 1952) is read here, and the runtime only inflates.
import { type BrotliDecompress, crc32, createBrotliDecompress, createInflateRaw } from "node:zlib";
import type { InputQueue } from "./input_queue.ts";

/** Takes output, which stays valid. Decompression continues when the promise resolves. */
export type Output = (piece: Uint8Array) => Promise<void>;

const MAGIC: readonly number[] = [0x1f, 0x8b];
const DEFLATE = 8;
const HEADER_BYTES = 10;
const TRAILER_BYTES = 8;
const FLAGS = { headerCrc: 2, extra: 4, name: 8, comment: 16, reserved: 0xe0 } as const;
const TRUNCATED = "unexpected end of file";
const SPARE_BYTE: Uint8Array = new Uint8Array(1);

/** Each function rejects if the data is truncated or corrupt, and may leave input unread. */
export const DECOMPRESSORS = { gzip: gunzip, br: unbrotli } as const;
export type Encoding = keyof typeof DECOMPRESSORS;

function unbrotli(input: InputQueue, output: Output): Promise<void> {
  return decompress(createBrotliDecompress(), input, output);
}

async function gunzip(input: InputQueue, output: Output): Promise<void> {
  do {
    let checksum = 0;
    let lengthBytes = 0;
    await skipHeader(input);
    await decompress(createInflateRaw(), input, (piece) => {
      checksum = crc32(piece, checksum);
      lengthBytes += piece.length;
      return output(piece);
    });
    const trailer = await field(input, TRAILER_BYTES);
    if (trailer.getUint32(0, true) !== checksum) throw new Error("incorrect data check");
    if (trailer.getUint32(4, true) !== lengthBytes >>> 0) throw new Error("incorrect length check");
  } while (await startsMember(input));
}

/** Whether another member follows, even one that is truncated within its magic number. */
async function startsMember(input: InputQueue): Promise<boolean> {
  const start = await input.take(MAGIC.length);
  input.unread(start);
  return start.length > 0 && start.every((byte, index) => byte === MAGIC[index]);
}

async function skipHeader(input: InputQueue): Promise<void> {
  const header = await field(input, HEADER_BYTES);
  const flags = header.getUint8(3);
  const isKnown = MAGIC.every((byte, index) => byte === header.getUint8(index)) &&
    header.getUint8(2) === DEFLATE && (flags & FLAGS.reserved) === 0;
  if (!isKnown) throw new Error("incorrect header check");
  if (flags & FLAGS.extra) await field(input, (await field(input, 2)).getUint16(0, true));
  if (flags & FLAGS.name) await skipText(input);
  if (flags & FLAGS.comment) await skipText(input);
  if (flags & FLAGS.headerCrc) await field(input, 2);
}

async function field(input: InputQueue, count: number): Promise<DataView> {
  const { buffer, byteOffset, length } = await input.take(count);
  if (length < count) throw new Error(TRUNCATED);
  return new DataView(buffer, byteOffset, length);
}

/** Skips a text that ends with a zero byte. */
async function skipText(input: InputQueue): Promise<void> {
  for (;;) {
    const piece = await input.read();
    if (piece === null) throw new Error(TRUNCATED);
    const end = piece.indexOf(0);
    if (end >= 0) return input.unread(piece.subarray(end + 1));
  }
}

/**
 * Runs one stream to its end, which shows in input that it does not consume. At the end of the input
 * it is offered another byte, because Deno reports no error for truncated Brotli data.
 */
async function decompress(
  stream: BrotliDecompress,
  input: InputQueue,
  output: Output,
): Promise<void> {
  let isBusy = false;
  let wake = (): void => {};
  const onDone = (): void => {
    isBusy = false;
    wake();
  };
  const progress = (): Promise<void> =>
    new Promise((resolve) => {
      wake = resolve;
    });
  stream.on("readable", () => wake()).on("end", onDone).on("error", onDone);
  try {
    for (let offeredBytes = 0;;) {
      const piece = await input.read() ?? SPARE_BYTE;
      offeredBytes += piece.length;
      isBusy = true;
      stream.write(piece, onDone);
      while (isBusy || stream.readableLength > 0) {
        if (stream.errored) break;
        const decoded: Uint8Array | null = stream.read();
        if (decoded === null) await progress();
        else if (piece !== SPARE_BYTE) await output(decoded);
      }
      if (stream.errored) throw stream.errored;
      const unusedBytes = offeredBytes - stream.bytesWritten;
      if (piece === SPARE_BYTE && unusedBytes === 0) throw new Error(TRUNCATED);
      if (piece === SPARE_BYTE) return;
      if (unusedBytes > 0) return input.unread(piece.subarray(-unusedBytes));
    }
  } finally {
    stream.destroy();
  }
}
