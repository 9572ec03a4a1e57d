// Requests and checks for the tests of clients that read late or never.
import type { RespClient } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import type { RunningServer } from "../../support/servers/server.ts";

const MIB = 1 << 20;
/** More than the kernel keeps for a connection: 4 MiB of its sender's, 6 of its receiver's buffer. */
export const BEYOND_KERNEL_BYTES = 16 * MIB;

/** Asks for `bytes` of replies in GETs of `valueBytes` each, and reads none of them. */
export async function askMuch(client: RespClient, key: string, valueBytes: number, bytes: number) {
  const count = Math.ceil(bytes / valueBytes);
  await client.send(`GET ${key}\r\n`.repeat(count));
  return count;
}

/** The same key so many times. */
export function sameKeys(count: number): string[] {
  return Array.from({ length: count }, () => "k");
}

/** A worker's line reaches the log a moment after its counters. */
export async function untilLogged(server: RunningServer, line: RegExp, times = 1): Promise<void> {
  await until(
    `${line} in the log ${times} times`,
    () => server.output().stderr,
    (text) => [...text.matchAll(new RegExp(line, "g"))].length === times,
  );
}
