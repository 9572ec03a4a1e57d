// Shared set-up of the tests of compression.
import assert from "node:assert/strict";
import { plain, type RespClient } from "../../support/clients/resp_client.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { sentence } from "../../support/data/text_value.ts";
import { SEED } from "../../support/seed.ts";

export const ON = ["--compress-min-bytes", "512"];

export function texts(count: number, bytes: number): string[] {
  const random = randomFrom(SEED);
  return Array.from({ length: count }, () => sentence(random, bytes));
}

export async function setAll(client: RespClient, values: readonly string[]): Promise<void> {
  for (const [i, value] of values.entries()) {
    assert.equal(plain(await client.command("SET", `key:${i}`, value)), "+OK");
  }
}

export const compressedValues = (client: RespClient) => infoNumber(client, "compressed_values");
