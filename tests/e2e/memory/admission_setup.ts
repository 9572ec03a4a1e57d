// Shared set-up of the tests of the admission filter.
import assert from "node:assert/strict";
import { payload } from "../../support/data/payload.ts";
import { plain, type RespClient } from "../../support/clients/resp_client.ts";

export const MIB = 1 << 20, VALUE = payload(1000, 3), HOT = 8000, BLOCK = 500;

export async function each(
  client: RespClient,
  count: number,
  call: (i: number) => (string | Uint8Array)[],
): Promise<void> {
  for (let at = 0; at < count; at += BLOCK) {
    const calls = Array.from({ length: Math.min(BLOCK, count - at) }, (_, i) => call(at + i));
    for (const reply of await client.pipeline(calls)) {
      if (!(reply instanceof Uint8Array)) assert.equal(plain(reply) ?? "+OK", "+OK");
    }
  }
}

export async function present(client: RespClient, prefix: string, count: number): Promise<number> {
  const keys = Array.from({ length: count }, (_, i) => `${prefix}:${i}`);
  return plain(await client.command("EXISTS", ...keys)) as number;
}
