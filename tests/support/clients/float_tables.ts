// Writes and checks a table of `floatColumns()` on a running server.
import assert from "node:assert/strict";
import { latin1Bytes } from "../../../src/bytes/latin1.ts";
import {
  floatColumns,
  floatMatrix,
  hmatrix,
  hsetrows,
  matrixOf,
  numbered,
} from "../data/row_commands.ts";
import { connect, type RespClient } from "./resp_client.ts";

export const TABLE_KEYS: readonly string[] = numbered("row:", 6000);
export const TABLE_NAMES: readonly string[] = numbered("user_activity_7d_", 50);
export const TABLE_CALL: readonly Uint8Array[] = binary(
  hsetrows(TABLE_KEYS, floatColumns(TABLE_NAMES, TABLE_KEYS.length)),
);
const MATRIX = String(floatMatrix(TABLE_KEYS.length, TABLE_NAMES.length));
const TIMEOUT_MS = 40_000;

/** A RespClient would send words in Latin-1 as UTF-8. */
export function binary(words: readonly string[]): Uint8Array[] {
  return words.map(latin1Bytes);
}

export function connectTo({ port }: { readonly port: number }): Promise<RespClient> {
  return connect(port, { timeoutMs: TIMEOUT_MS });
}

/** Checks every cell. Returns the memory of a late row, which is below 400 with float cells. */
export async function checkTable(server: { readonly port: number }): Promise<unknown> {
  using client = await connectTo(server);
  const reply = await client.command(...hmatrix(TABLE_KEYS, TABLE_NAMES, "FP32 TEXT"));
  assert.ok(String(matrixOf(reply, Float32Array).values) === MATRIX, "the table has wrong cells");
  return await client.command("MEMORY", "USAGE", TABLE_KEYS.at(-1)!);
}

export async function expectFloatCells(server: { readonly port: number }): Promise<void> {
  const bytes = await checkTable(server);
  assert.ok(Number(bytes) < 400, `a row takes ${bytes} bytes`);
}
