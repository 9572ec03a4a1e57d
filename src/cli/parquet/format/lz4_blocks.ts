// Decompresses Parquet's pages in LZ4, as a bare block or as blocks in Hadoop's frames.
//
// The decoder of hyparquet-compressors takes some bare blocks for frames, and pads a short result.

/** A frame starts with the big-endian lengths of its output and of its block. */
const FRAME_HEADER_BYTES = 8;
const MATCH_BYTES_MIN = 4;
/** A length of this value in a token continues in the following bytes. */
const LONG_LENGTH = 15;
const CORRUPT = "a page in LZ4 is corrupt";

/** Decompresses the codec LZ4_RAW. Throws unless the block yields exactly `length` bytes. */
export function decompressBlock(input: Uint8Array, length: number): Uint8Array {
  const output = new Uint8Array(length);
  if (!readBlock(input, output)) throw new Error(CORRUPT);
  return output;
}

/** Decompresses the codec LZ4, under which Hadoop writes frames, and fastparquet a bare block. */
export function decompressFramesOrBlock(input: Uint8Array, length: number): Uint8Array {
  const output = new Uint8Array(length);
  if (!readFrames(input, output) && !readBlock(input, output)) throw new Error(CORRUPT);
  return output;
}

/** Returns whether `input` consists of frames that fill `output` exactly. */
function readFrames(input: Uint8Array, output: Uint8Array): boolean {
  const view = new DataView(input.buffer, input.byteOffset, input.length);
  let at = 0;
  let written = 0;
  while (at + FRAME_HEADER_BYTES <= input.length) {
    const outputEnd = written + view.getUint32(at);
    const start = at + FRAME_HEADER_BYTES;
    at = start + view.getUint32(at + 4);
    if (!readBlock(input.subarray(start, at), output.subarray(written, outputEnd))) return false;
    written = outputEnd;
  }
  return at === input.length && written === output.length;
}

/** Returns whether `input` is a block that fills `output` exactly. */
function readBlock(input: Uint8Array, output: Uint8Array): boolean {
  let at = 0;
  let written = 0;
  const lengthFrom = (short: number): number => {
    let length = short;
    for (let hasMore = short === LONG_LENGTH; hasMore; at++) {
      length += input[at] ?? Infinity;
      hasMore = input[at] === 255;
    }
    return length;
  };
  while (at < input.length) {
    const token = input[at++];
    const literalsEnd = written + lengthFrom(token >> 4);
    if (literalsEnd > output.length || literalsEnd - written > input.length - at) return false;
    while (written < literalsEnd) output[written++] = input[at++];
    // The last sequence has no match.
    if (at === input.length) return written === output.length;
    let from = written - (input[at] | input[at + 1] << 8);
    at += 2;
    const matchEnd = written + MATCH_BYTES_MIN + lengthFrom(token & LONG_LENGTH);
    if (from < 0 || from === written || matchEnd > output.length) return false;
    while (written < matchEnd) output[written++] = output[from++];
  }
  return false;
}
