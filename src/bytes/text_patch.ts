// Patches: a new text, described by the ranges that it shares with an old one.
//
//   8 bytes   XXH3 of the old text, most significant byte first
//   pieces    u32 length, u32 offset in the old text; or u32 length, 0xffffffff, and the bytes
//
// A patch applies only to the text with its hash. A snapshot holds some whole version of a text, so
// replay skips the patches before that version, and applies those after it. If an earlier version
// was equal, the patches from there on lead to the same result.
import { copyPiece, FlatBytes, joinBytes, piecesOf } from "./piecewise_bytes.ts";
import { type HashInput, xxh3Hex } from "./xxh3.ts";
import { WORD_PADDING_BYTES } from "../limits.ts";

const HASH_BYTES = 8;
const PIECE_HEADER_BYTES = 8;
const LITERAL = 0xffff_ffff;
/** A text with more pieces is joined, because each patch searches them. */
const PIECES_MAX = 128;

/** The last result's buffer. A new one for each patch would cost more than the copy itself. */
let lastBuffer: WeakRef<Uint8Array> | null = null;

/**
 * Returns the patch that turns `old` into the concatenation of `pieces`. Pieces that are views of
 * `old` become references. `hashed` has the same bytes as `old`, in memory that is faster to hash.
 */
export function createPatch(
  old: Uint8Array,
  hashed: HashInput,
  pieces: readonly Uint8Array[],
): Uint8Array {
  const offsets = pieces.map((piece) => offsetIn(old, piece));
  const length = pieces.reduce(
    (sum, piece, i) => sum + PIECE_HEADER_BYTES + (offsets[i] === LITERAL ? piece.length : 0),
    HASH_BYTES,
  );
  const patch = new Uint8Array(length);
  const view = new DataView(patch.buffer);
  patch.setFromHex(xxh3Hex(hashed));
  let at = HASH_BYTES;
  for (const [i, piece] of pieces.entries()) {
    view.setUint32(at, piece.length, true);
    view.setUint32(at + 4, offsets[i], true);
    at += PIECE_HEADER_BYTES;
    if (offsets[i] !== LITERAL) continue;
    patch.set(piece, at);
    at += piece.length;
  }
  return patch;
}

function offsetIn(whole: Uint8Array, piece: Uint8Array): number {
  const offset = piece.byteOffset - whole.byteOffset;
  const isInside = piece.buffer === whole.buffer && offset >= 0 &&
    offset + piece.length <= whole.length;
  return isInside ? offset : LITERAL;
}

/** Returns the index of the first patch that applies to `text`, or −1. */
export function findPatchOf(patches: readonly Uint8Array[], text: HashInput): number {
  const hash = xxh3Hex(text);
  return patches.findIndex((patch) => patch.subarray(0, HASH_BYTES).toHex() === hash);
}

/**
 * Returns the result of consecutive patches as views of them and of `old`, without checking their
 * hashes. Returns null if one does not fit its text, or if a text would exceed `bytesMax`.
 */
export function viewPatched(
  patches: readonly Uint8Array[],
  old: HashInput,
  bytesMax: number,
): HashInput | null {
  let text = old;
  for (const patch of patches) {
    const length = patchedLength(patch, text);
    if (length > bytesMax) return null;
    const pieces: Uint8Array[] = [];
    visitPieces(patch, text, (count, offset, isLiteral) => {
      if (isLiteral) pieces.push(patch.subarray(offset, offset + count));
      else for (const piece of piecesOf(text, offset, offset + count)) pieces.push(piece);
    });
    text = pieces.length > PIECES_MAX
      ? new FlatBytes(joinBytes(pieces))
      : new PieceList(pieces, length);
  }
  return text;
}

class PieceList implements HashInput {
  constructor(readonly pieces: readonly Uint8Array[], readonly lengthBytes: number) {}

  piece(offset: number, bytesMax: number): Uint8Array {
    for (const piece of this.pieces) {
      if (offset >= piece.length) offset -= piece.length;
      else if (offset === 0 && bytesMax >= piece.length) return piece;
      else return piece.subarray(offset, offset + bytesMax);
    }
    throw new RangeError(`Cannot read a patched text: it has only ${this.lengthBytes} bytes`);
  }
}

/**
 * Returns the new text, followed by WORD_PADDING_BYTES. Returns null if the patch is malformed, or
 * if the text would exceed `bytesMax`. The next call overwrites the result.
 */
export function applyPatch(patch: Uint8Array, old: HashInput, bytesMax: number): Uint8Array | null {
  const length = patchedLength(patch, old);
  if (length > bytesMax) return null;
  const text = reusedBytes(length + WORD_PADDING_BYTES);
  let at = 0;
  visitPieces(patch, old, (count, offset, isLiteral) => {
    if (isLiteral) text.set(patch.subarray(offset, offset + count), at);
    for (let done = 0; !isLiteral && done < count;) {
      done += copyPiece(old, offset + done, count - done, text, at + done);
    }
    at += count;
  });
  return text;
}

/** Returns the length of the new text, or Infinity if the patch is malformed. */
function patchedLength(patch: Uint8Array, old: HashInput): number {
  let length = 0;
  const isValid = visitPieces(patch, old, (count) => {
    length += count;
  });
  return isValid ? length : Infinity;
}

function reusedBytes(count: number): Uint8Array {
  let buffer = lastBuffer?.deref();
  if (buffer === undefined || buffer.length < count) {
    buffer = new Uint8Array(2 * count);
    lastBuffer = new WeakRef(buffer);
  }
  return buffer.subarray(0, count);
}

/** Visits each piece with its offset in the patch or the old text. Returns false if one is invalid. */
function visitPieces(
  patch: Uint8Array,
  old: HashInput,
  visit: (count: number, offset: number, isLiteral: boolean) => void,
): boolean {
  const view = new DataView(patch.buffer, patch.byteOffset, patch.length);
  let at = HASH_BYTES;
  while (at + PIECE_HEADER_BYTES <= patch.length) {
    const count = view.getUint32(at, true);
    const offset = view.getUint32(at + 4, true);
    at += PIECE_HEADER_BYTES;
    if (offset === LITERAL) {
      visit(count, at, true);
      at += count;
    } else if (offset + count <= old.lengthBytes) visit(count, offset, false);
    else return false;
  }
  return at === patch.length;
}
