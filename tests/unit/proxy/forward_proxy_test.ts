// Which forward proxy gets a request.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import {
  clientWithEnv,
  CONNECT_MS,
  OK,
  type Peer,
  RawServer,
  sized,
} from "../../support/proxy/raw_upstream.ts";

Deno.test("the variable of the scheme beats ALL_PROXY, and keeps its credentials", async () => {
  const cases = [
    ["http", "HTTP_PROXY", "ALL_PROXY"],
    ["http", "http_proxy", "ALL_PROXY"],
    ["https", "HTTPS_PROXY", "all_proxy"],
    ["https", "ALL_PROXY", "HTTP_PROXY"],
  ];
  for (const [scheme, chosen, ignored] of cases) {
    using forward = await new RawServer().listen();
    const addressFor = (user: string): string => forward.url.replace("//", `//${user}:p%40ss@`);
    const env = { [chosen]: addressFor("chosen"), [ignored]: addressFor("ignored") };
    using client = clientWithEnv(forward.url.replace("http", scheme), env);
    for (const isUnrepeatable of [false, true]) {
      const call = client.send({ isUnrepeatable });
      const { input } = await forward.next();
      assert.equal(atob(/^proxy-authorization: Basic (.*)/im.exec(input)![1]), "chosen:p@ss");
      call.exchange.cancel();
    }
  }
});

Deno.test("a forward proxy's invalid address is ignored", async () => {
  using server = await new RawServer().listen();
  using client = clientWithEnv(server.url, { HTTP_PROXY: "http://" });
  client.send();
  await until("a request", () => server.peers.some(({ input }) => input.startsWith("POST / ")));
});

Deno.test("a tunnel that is refused or never opens fails the call, and is closed", async () => {
  using forward = await new RawServer().listen();
  using client = clientWithEnv("https://localhost", { HTTPS_PROXY: forward.url });
  const cases: [act: (peer: Peer) => unknown, result: RegExp][] = [
    [(peer) => peer.write(`HTTP/1.1 407 \r\n${sized("ab")}`), /^502 .*tunnel with the status 407$/],
    [(peer) => peer.write("SSH-2.0\r\n"), /^502 .*invalid response$/],
    [(peer) => peer.end(OK), /^502 .*closed the connection$/],
    [() => client.advance(CONNECT_MS), /^504 /],
  ];
  for (const [act, result] of cases) {
    const call = client.send({ headers: [["authorization", "s3cret"]] });
    const { peer, input } = await forward.next();
    assert.match(input, /^CONNECT localhost:443 HTTP\/1.1\r\nHost: localhost:443\r\n/);
    await act(peer);
    assert.match(await call.result, result);
    await peer.closed();
    assert.doesNotMatch(input + peer.input, /authorization/i);
  }
});

Deno.test("a forward proxy may use SOCKS or TLS", async () => {
  for (const [scheme, greeting] of [["socks5", "\x05\x01"], ["https", "\x16\x03"]]) {
    using forward = await new RawServer().listen(`${scheme}://127.0.0.1`);
    using server = await new RawServer().listen();
    using client = clientWithEnv(server.url, { ALL_PROXY: forward.url });
    client.send();
    await forward.next(greeting);
  }
});
