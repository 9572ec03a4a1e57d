// Port locks for servers that start at the same time, on a simulated machine.

import assert from "node:assert/strict";
import { PortClaims } from "../../../src/startup/port_claims.ts";
import { type Listen, probePorts } from "../../../src/startup/port_probe.ts";
import { needsLinux, needsUnix } from "../../support/needs.ts";
import { freePort } from "../../support/servers/free_port.ts";

/** A machine whose names and ports several servers share. */
function machine(freePorts: readonly number[]) {
  const names = new Set<string>(), listening = new Set<number>();
  let next = 0;
  const listen: Listen = ({ hostname, port }) => {
    const real = port === 0 ? freePorts[next++ % freePorts.length]! : port;
    if (listening.has(real)) throw new Deno.errors.AddrInUse("no");
    return { addr: { transport: "tcp", hostname, port: real }, close() {} };
  };
  const take = (name: string) => {
    if (names.has(name)) return null;
    names.add(name);
    return { close: () => void names.delete(name) };
  };
  return { names, listening, server: () => new PortClaims(listen, take) };
}

const HOSTS = ["127.0.0.1"];

Deno.test("PortClaims makes a second server wait until the first listens, and then finds the port in use", async () => {
  const { names, listening, server } = machine([4000]), first = server(), second = server();
  assert.ok("ok" in await first.claim(HOSTS, 7000));
  let hasEnded = false;
  const claim = second.claim(HOSTS, 7000).finally(() => hasEnded = true);
  await new Promise((resolve) => setTimeout(resolve, 50));
  assert.equal(hasEnded, false);
  listening.add(7000);
  first.release();
  const refused = await claim;
  assert.ok("error" in refused);
  assert.match(refused.error, /127\.0\.0\.1:7000: address in use/);
  assert.equal(names.size, 0);
});

Deno.test("PortClaims grants the port to a second server if the first exits before it listens", async () => {
  const { server } = machine([4000]), first = server(), second = server();
  await first.claim(HOSTS, 7000);
  const claim = second.claim(HOSTS, 7000);
  first.release();
  assert.ok("ok" in await claim);
});

Deno.test("PortClaims never picks the same free port twice for port 0", async () => {
  const { server } = machine([4000, 4000, 4000, 4001, 4001, 4002]),
    one = server(),
    other = server();
  const found = [];
  for (const claims of [one, one, other]) {
    const claimed = await claims.claim(HOSTS, 0);
    assert.ok("ok" in claimed);
    found.push(claimed.ok.port);
  }
  assert.deepEqual(found, [4000, 4001, 4002]);
});

Deno.test(
  "PortClaims checks the proxy's port on loopback without accepting a client",
  needsUnix("an immediate refusal"),
  async () => {
    const port = freePort();
    let listenCount = 0;
    const listen: Listen = (options) => {
      listenCount++;
      return Deno.listen(options);
    };
    const claims = new PortClaims(listen, () => ({ close(): void {} }));
    assert.deepEqual(await claims.claim(HOSTS, port, "--proxy-port"), {
      ok: { hosts: HOSTS, port, skipped: [] },
    });
    assert.equal(listenCount, 0);
    using _other = Deno.listen({ hostname: HOSTS[0], port });
    assert.match(JSON.stringify(await claims.claim(HOSTS, port, "--proxy-port")), /address in use/);
  },
);

Deno.test(
  "PortClaims does not listen on a free port, and refuses a shared one",
  needsLinux("glibc"),
  async () => {
    const { listen } = Deno;
    const claim = (hosts: string[], port: number) =>
      new PortClaims(undefined, () => ({ close(): void {} })).claim(hosts, port);
    const probed = probePorts(["127.0.0.1", "0.0.0.0", "::1", "::"], 0);
    assert.ok("ok" in probed);
    for (const hostname of probed.ok.hosts) {
      const port = freePort();
      const hosts = [hostname];
      const other = listen({ hostname, port, reusePort: true });
      assert.match(JSON.stringify(await claim(hosts, port)), /address in use/);
      using _client = await Deno.connect({
        hostname: hostname.includes(":") ? "::1" : HOSTS[0],
        port,
      });
      // The closed connection keeps the port, as after a restart.
      (await other.accept()).close();
      other.close();
      Deno.listen = () => assert.fail("it listens");
      try {
        assert.deepEqual(await claim(hosts, port), { ok: { hosts, port, skipped: [] } });
      } finally {
        Deno.listen = listen;
      }
    }
  },
);
