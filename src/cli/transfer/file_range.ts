// Reads from any offset of a file that is also being read in order.

/** An open file, or a part of one. */
export interface ReadableFile extends Pick<Deno.FsFile, "seekSync" | "readSync">, Disposable {
  statSync(): Pick<Deno.FileInfo, "size" | "mtime">;
}

/** Returns the bytes `[start, end)`, and keeps the file's position. Throws if it ends earlier. */
export function readRange(file: ReadableFile, start: number, end: number): Uint8Array {
  const position = file.seekSync(0, Deno.SeekMode.Current), bytes = new Uint8Array(end - start);
  file.seekSync(start, Deno.SeekMode.Start);
  for (let at = 0; at < bytes.length;) {
    const count = file.readSync(bytes.subarray(at));
    if (count === null) throw new Error("the file was truncated while it was being read");
    at += count;
  }
  file.seekSync(position, Deno.SeekMode.Start);
  return bytes;
}
