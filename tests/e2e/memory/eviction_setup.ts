// Shared set-up of the tests of eviction.
import assert from "node:assert/strict";
import { payload } from "../../support/data/payload.ts";
import { plain, type RespClient } from "../../support/clients/resp_client.ts";

export const MIB = 1 << 20;
export const VALUE = payload(1000, 3);

/** Sets keys `prefix:from` to below `to`, all of which must be taken. */
export async function fill(
  client: RespClient,
  prefix: string,
  from: number,
  to: number,
  ...options: string[]
): Promise<void> {
  for (let at = from; at < to; at += 500) {
    const calls = Array.from(
      { length: Math.min(500, to - at) },
      (_, i) => ["SET", `${prefix}:${at + i}`, VALUE, ...options],
    );
    for (const reply of await client.pipeline(calls)) assert.equal(plain(reply), "+OK");
  }
}
