// The requests of the threads benchmark. They are encoded beforehand, so that sending is cheap.
import { Buffer } from "node:buffer";
import { numberedKey, request } from "../peers/load/request_loader.ts";
import { isToy } from "../toy_size.ts";

export const KEY_COUNT = isToy ? 1000 : 1_000_000;
const VALUE = "v".repeat(64), KEY_DIGITS = 12;

export interface Workload {
  readonly command: "SET" | "GET";
  /** The number of keys from which each request picks one at random. */
  readonly keyCount: number;
}

export function replyBytesOf({ command }: Workload): number {
  return (command === "SET" ? "+OK\r\n" : `$${VALUE.length}\r\n${VALUE}\r\n`).length;
}

/** Returns `count` requests of equal length. `keyOf` returns the key number for each request. */
function encodeRequests(
  command: Workload["command"],
  count: number,
  keyOf: (index: number) => number,
): Uint8Array {
  const key = numberedKey("key", 0);
  const one = request(command === "SET" ? [command, key, VALUE] : [command, key]);
  const bytes = Buffer.alloc(one.length * count, one), keyEnd = one.indexOf(key) + key.length;
  for (let i = 0; i < count; i++) {
    let number = keyOf(i);
    for (let digit = 1; number > 0 && digit <= KEY_DIGITS; digit++) {
      bytes[i * one.length + keyEnd - digit] = 48 + number % 10;
      number = Math.floor(number / 10);
    }
  }
  return bytes;
}

/** Splits `count` requests into pipelines of `depth`. */
function pipelines(bytes: Uint8Array, count: number, depth: number): Uint8Array[] {
  const length = bytes.length / count * depth;
  return Array.from(
    { length: Math.floor(count / depth) },
    (_, i) => bytes.subarray(i * length, (i + 1) * length),
  );
}

/** Returns enough pipelines of random keys that a key is not reused while in the CPU's cache. */
export function randomPipelines({ command, keyCount }: Workload, depth: number): Uint8Array[] {
  const bytes = encodeRequests(command, KEY_COUNT, () => Math.floor(Math.random() * keyCount));
  return pipelines(bytes, KEY_COUNT, depth);
}

/** Returns the pipelines that create all keys. */
export function fillingPipelines(depth: number): Uint8Array[] {
  return pipelines(encodeRequests("SET", KEY_COUNT, (i) => i), KEY_COUNT, depth);
}
