// The TCP keepalive time, as the kernel reports it.

import assert from "node:assert/strict";
import { keepAlive } from "../../../src/runtime/keepalive.ts";
import { needsLinux } from "../../support/needs.ts";
import { socketTimer } from "../../support/servers/socket_timer.ts";

Deno.test({
  name: "keepAlive() sets the kernel's keepalive time, and leaves the socket otherwise unchanged",
  ...needsLinux("/proc"),
  async fn() {
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const { port } = listener.addr;
    const files = () => [...Deno.readDirSync("/proc/self/fd")].length;
    for (const [given, armed] of [[300, 300], [70, 70], [86_400, 32_767], [0, 0]]) {
      using client = await Deno.connect({ hostname: "127.0.0.1", port });
      using served = await listener.accept();
      const before = files();
      keepAlive(served, given);
      assert.equal(files(), before);
      const { isKeepalive, secondsLeft } = socketTimer(port, client.localAddr.port);
      assert.equal(isKeepalive, given > 0);
      assert.ok(secondsLeft <= armed && secondsLeft >= armed - 60, `${secondsLeft} s of ${armed}`);
      await client.write(Uint8Array.of(1, 2, 3));
      assert.equal(await served.read(new Uint8Array(8)), 3);
      await served.write(Uint8Array.of(4));
      assert.equal(await client.read(new Uint8Array(8)), 1);
    }
  },
});
