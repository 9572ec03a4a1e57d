// Shared set-up of the tests of connections.
import { connect, RespClient } from "../../support/clients/resp_client.ts";

const CONNECTS_AT_ONCE = 250;

export async function connectMany(port: number, count: number): Promise<RespClient[]> {
  const clients: RespClient[] = [];
  while (clients.length < count) {
    const group = Math.min(CONNECTS_AT_ONCE, count - clients.length);
    clients.push(...await Promise.all(Array.from({ length: group }, () => connect(port))));
  }
  return clients;
}
