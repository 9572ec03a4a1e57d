// Which forward proxy gets a request.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { clientWithEnv, RawServer } from "../../support/proxy/raw_upstream.ts";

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
