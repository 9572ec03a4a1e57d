// The addresses that a node announces to clients.
import assert from "node:assert/strict";
import { announcedAddresses } from "../../../src/cluster/announced_address.ts";

const announce = (host: string, clusterAnnounce: string | null = null) =>
  announcedAddresses(
    { clusterAnnounce, hosts: [host], port: 7001, tlsPort: null, httpPort: 7101 },
    () => Promise.resolve("192.0.2.7"),
  );

Deno.test("a node never announces a wildcard address", async () => {
  const local = { address: "192.0.2.7:7001", http: "192.0.2.7:7101" };
  for (const host of ["0.0.0.0", "::", "*"]) assert.deepEqual(await announce(host), local);
  assert.deepEqual(await announce("127.0.0.1", "0.0.0.0:7001"), local);
});

Deno.test("a specific host or --cluster-announce is announced unchanged", async () => {
  assert.deepEqual(await announce("::1"), { address: "::1:7001", http: "[::1]:7101" });
  assert.deepEqual(await announce("0.0.0.0", "node.example:6379"), {
    address: "node.example:6379",
    http: "node.example:7101",
  });
});
