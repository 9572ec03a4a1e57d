// Shared set-up of the tests of scripts.
import assert from "node:assert/strict";
import {
  connect,
  ErrorReply,
  type Reply,
  type RespClient,
} from "../../support/clients/resp_client.ts";

const CLIENTS = 12;

export function textOf(reply: Reply): string {
  assert.ok(reply instanceof ErrorReply, Deno.inspect(reply));
  return reply.text;
}

/** Clients that end with the test; the system shares them out over the workers. */
export async function withClients(
  port: number,
  use: (clients: readonly RespClient[]) => Promise<void>,
): Promise<void> {
  const clients = await Promise.all(Array.from({ length: CLIENTS }, () => connect(port)));
  try {
    await use(clients);
  } finally {
    for (const client of clients) client.close();
  }
}
