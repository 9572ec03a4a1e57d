// Short writes on the TLS sockets of Node.js, so that idle connections keep little memory.
//
// Node encrypts each write into one buffer, and keeps that buffer until the connection ends. Short
// writes cost a quarter more CPU for a long reply, so a few connections may write longer pieces.
import { Buffer } from "node:buffer";
import type { Writable } from "node:stream";
import { adapter } from "./adapter.ts";

const SHORT_PIECE_BYTES = 32_768;
const LONG_PIECE_BYTES = 262_144;
/** Per thread. This covers the connection pool of a typical application. */
const LONG_WRITERS_MAX = 16;

type Chunk = Parameters<NonNullable<Writable["_writev"]>>[0][number];
type Done = (error?: Error | null) => void;

const longWriters = new Set<Writable>();

/** Returns the length of the pieces in which a TLS socket must write `lengthBytes`. */
export function pieceBytesFor(socket: Writable, lengthBytes: number): number {
  if (longWriters.has(socket)) return LONG_PIECE_BYTES;
  if (
    lengthBytes <= SHORT_PIECE_BYTES || longWriters.size >= LONG_WRITERS_MAX || socket.destroyed
  ) {
    return SHORT_PIECE_BYTES;
  }
  longWriters.add(socket.once("close", () => longWriters.delete(socket)));
  return LONG_PIECE_BYTES;
}

/** For a socket of `node:tls` on either runtime. Deno frees its buffers by itself. */
export function splitWritesIfNeeded(socket: Writable): void {
  if (adapter !== null) splitWrites(socket);
}

/** Makes a TLS socket split its long writes. An HTTP/2 session bypasses this. */
export function splitWrites(socket: Writable): void {
  const write = socket._write.bind(socket);
  const writev = socket._writev!.bind(socket);
  const writeChunks = (chunks: Chunk[], done: Done): void => {
    const lengthBytes = chunks.reduce((sum, { chunk }) => sum + chunk.length, 0);
    const pieceBytes = pieceBytesFor(socket, lengthBytes);
    if (lengthBytes <= pieceBytes) return writev(chunks, done);
    const pieces = piecesOf(chunks, pieceBytes);
    const writeNext: Done = (error) => {
      const { value } = pieces.next();
      if (error || value === undefined || socket.destroyed) done(error);
      else writev(value, writeNext);
    };
    writeNext();
  };
  socket._writev = writeChunks;
  socket._write = (chunk, encoding, done) => {
    if (chunk.length <= pieceBytesFor(socket, chunk.length)) write(chunk, encoding, done);
    else writeChunks([{ chunk, encoding }], done);
  };
}

/** Cuts and groups chunks into pieces of `pieceBytes`. The last may be shorter. */
function* piecesOf(chunks: Chunk[], pieceBytes: number): Generator<Chunk[], undefined> {
  let piece: Chunk[] = [];
  let freeBytes = pieceBytes;
  for (const { chunk, encoding } of chunks) {
    let rest: Buffer = typeof chunk === "string" ? Buffer.from(chunk, encoding) : chunk;
    while (rest.length > 0) {
      const part = rest.subarray(0, freeBytes);
      piece.push({ chunk: part, encoding: "buffer" as Chunk["encoding"] });
      rest = rest.subarray(part.length);
      freeBytes -= part.length;
      if (freeBytes > 0) continue;
      yield piece;
      piece = [];
      freeBytes = pieceBytes;
    }
  }
  if (piece.length > 0) yield piece;
}
