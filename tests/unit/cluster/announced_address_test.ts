// The addresses that a node announces to clients.
import assert from "node:assert/strict";
import { announcedAddresses } from "../../../src/cluster/announced_address.ts";

type Options = Partial<Parameters<typeof announcedAddresses>[0]>;

function announce(options: Options) {
  const ports = { port: 7001, tlsPort: null, httpPort: 7101, httpsPort: null };
  return announcedAddresses(
    { clusterAnnounce: null, clusterAnnounceTls: null, hosts: ["0.0.0.0"], ...ports, ...options },
    () => Promise.resolve("192.0.2.7"),
  );
}

const plainly = (address: string, http: string) => ({ address, http, ports: { plain: address } });

Deno.test("a node never announces a wildcard address, and prefers any other to loopback", async () => {
  const local = plainly("192.0.2.7:7001", "192.0.2.7:7101");
  for (const hosts of [["0.0.0.0"], ["::"], ["*"], ["127.0.0.1", "192.0.2.7"]]) {
    assert.deepEqual(await announce({ hosts }), local);
  }
  assert.deepEqual(
    await announce({ hosts: ["127.0.0.1"], clusterAnnounce: "0.0.0.0:7001" }),
    local,
  );
});

Deno.test("a specific host or --cluster-announce is announced unchanged", async () => {
  assert.deepEqual(await announce({ hosts: ["::1"] }), plainly("::1:7001", "[::1]:7101"));
  assert.deepEqual(
    await announce({ clusterAnnounce: "node.example:6379" }),
    plainly("node.example:6379", "node.example:7101"),
  );
});

Deno.test("each kind of port has its own address", async () => {
  const portsOf = async (options: Options) => (await announce({ tlsPort: 7002, ...options })).ports;
  for (const clusterAnnounce of ["n:7001", "n:7002"]) {
    assert.deepEqual(await portsOf({ clusterAnnounce }), { plain: "n:7001", tls: "n:7002" });
  }
  assert.deepEqual(await portsOf({ port: null, httpsPort: 443 }), {
    tls: "192.0.2.7:7002",
    https: "192.0.2.7:443",
  });
  assert.deepEqual(await portsOf({ clusterAnnounce: "n:1" }), { plain: "n:1", tls: "n:1" });
  assert.deepEqual(await portsOf({ clusterAnnounce: "n:1", clusterAnnounceTls: "t:2" }), {
    plain: "n:1",
    tls: "t:2",
  });
});
