// Overlapping attempts to connect to the addresses of one host.
import assert from "node:assert/strict";
import { raceAddresses } from "../../../src/runtime/node/address_race.ts";
import { until } from "../../support/polling.ts";

type Conn = { readonly address: string };

function race(
  addresses: readonly string[],
  connect: (address: string) => Promise<Conn>,
  closed: string[] = [],
): Promise<Conn> {
  return raceAddresses(addresses, undefined, connect, ({ address }) => closed.push(address));
}

Deno.test("raceAddresses() goes on after a refusal, and reports the last one", async () => {
  const connect = (address: string): Promise<Conn> =>
    address === "open" ? Promise.resolve({ address }) : Promise.reject(new Error(address));
  assert.deepEqual(await race(["first", "open"], connect), { address: "open" });
  await assert.rejects(race(["first", "last"], connect), { message: "last" });
});

Deno.test("raceAddresses() overtakes a silent address, and closes its late connection", async () => {
  const silent = Promise.withResolvers<Conn>();
  const closed: string[] = [];
  const connect = (address: string): Promise<Conn> =>
    address === "silent" ? silent.promise : Promise.resolve({ address });
  assert.equal((await race(["silent", "second", "third"], connect, closed)).address, "second");
  silent.resolve({ address: "silent" });
  await until("a close", () => closed.length > 0);
  assert.deepEqual(closed, ["silent"]);
});

Deno.test("raceAddresses() alternates between IPv6 and IPv4", async () => {
  const tried: string[] = [];
  const connect = (address: string): Promise<Conn> => Promise.reject(tried.push(address));
  await assert.rejects(race(["::1", "::2", "::3", "127.0.0.1"], connect));
  assert.deepEqual(tried, ["::1", "127.0.0.1", "::2", "::3"]);
});
