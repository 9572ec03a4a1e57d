// How a load finds its server.
import assert from "node:assert/strict";
import { endpointOf } from "../../../src/cli/client/client_options.ts";
import { TableTarget } from "../../../src/cli/rows/table_target.ts";

const NODE = "*3\r\n$9\r\n127.0.0.1\r\n:1\r\n$1\r\na\r\n";

Deno.test("TableTarget.find() waits until every slot has a primary", async () => {
  const maps = ["-CLUSTERDOWN no primary\r\n", "*0\r\n", `*1\r\n*3\r\n:0\r\n:16383\r\n${NODE}`];
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const answer = async (): Promise<void> => {
    for await (using connection of listener) {
      const request = new Uint8Array(256);
      await connection.read(request);
      const asksForMap = new TextDecoder().decode(request).includes("SLOTS");
      await connection.write(new TextEncoder().encode(asksForMap ? maps.shift() : "$1\r\na\r\n"));
    }
  };
  const answering = answer();
  try {
    const seed = endpointOf({ host: "127.0.0.1", port: listener.addr.port });
    using target = await TableTarget.find(seed, 0);
    assert.deepEqual([target.nodes, maps], [[seed], []]);
  } finally {
    listener.close();
    await answering;
  }
});
