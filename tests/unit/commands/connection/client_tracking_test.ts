// suite: test
// CLIENT TRACKING with many prefixes, none of which may overlap.
import assert from "node:assert/strict";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";

const PREFIXES = 50_000;

Deno.test("CLIENT TRACKING compares each of many prefixes only with its neighbours", async () => {
  const client = new ParkingClient(new EnginePath().engine, 1);
  const ask = (names: string[]) =>
    client.run(`CLIENT TRACKING ON BCAST ${names.map((name) => `PREFIX ${name}`).join(" ")}`);
  const names = Array.from({ length: PREFIXES }, (_, i) => `user:${i}:`);
  assert.match(
    await ask([...names, "user:7:b"]),
    /'user:7:' overlaps with another provided prefix 'user:7:b'/,
  );
  assert.doesNotMatch(await ask(names), /overlaps/);
});
