// Synchronous SHA-1 for script names, and SHA-256 for password hashes.
import process from "node:process";

/** Returns 40 lower-case hexadecimal digits. */
export function sha1Hex(bytes: Uint8Array): string {
  return digestHex("sha1", bytes);
}

/** Returns 64 lower-case hexadecimal digits. */
export function sha256Hex(bytes: Uint8Array): string {
  return digestHex("sha256", bytes);
}

function digestHex(algorithm: string, bytes: Uint8Array): string {
  // Loaded on first use: the module takes 0.6 MB in each thread, and many servers never need it.
  return process.getBuiltinModule("node:crypto").hash(algorithm, bytes);
}
