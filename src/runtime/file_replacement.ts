// Writes a whole file, so that a crash leaves either its old content or the new one.

/** `mode` is for a file that may hold a password. Until it applies, the file is private. */
export function replaceFile(target: string, bytes: Uint8Array, mode: number | null = null): void {
  const temporary = `${target}.${Deno.pid}.tmp`;
  try {
    writeSynced(temporary, bytes, {
      write: true,
      create: true,
      mode: mode === null ? 0o666 : 0o600,
    });
    if (mode !== null) Deno.chmodSync(temporary, mode & 0o777);
    Deno.renameSync(temporary, target);
  } catch (error) {
    try {
      Deno.removeSync(temporary);
    } catch {
      // It was not created.
    }
    throw error;
  }
}

/** Writes in place. */
export function writeSynced(path: string, bytes: Uint8Array, options: Deno.OpenOptions): void {
  using file = Deno.openSync(path, options);
  for (let at = 0; at < bytes.length;) at += file.writeSync(bytes.subarray(at));
  file.truncateSync(bytes.length);
  file.syncSync();
}
