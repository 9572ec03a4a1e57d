// While a listener is being replaced, the kernel sends it no client that closing it would reset.
import assert from "node:assert/strict";
import { preferReplacementListeners } from "../../../src/runtime/io/socket_options.ts";
import { bindLibc } from "../../../src/runtime/libc.ts";
import { needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { freePort } from "../../support/servers/free_port.ts";

const CLIENT_COUNT = 40;

Deno.test(
  "replacements get all new clients, and then share them",
  needsLinux("glibc"),
  async () => {
    assert.equal(bindLibc(), null);
    const address = { hostname: "127.0.0.1", port: freePort(), reusePort: true };
    const accepted: string[] = [];
    const listen = (name: string): () => Promise<void> => {
      const listener = Deno.listen(address);
      const served = Array.fromAsync(listener, (conn) => {
        accepted.push(name);
        conn.close();
      });
      return async () => {
        listener.close();
        await served;
      };
    };
    const listenersReached = async (): Promise<string[]> => {
      for (let i = 0; i < CLIENT_COUNT; i++) (await Deno.connect(address)).close();
      await until("all are accepted", () => Promise.resolve(accepted.length === CLIENT_COUNT));
      return [...new Set(accepted.splice(0))].sort();
    };
    const closers = [listen("old"), listen("old")];
    preferReplacementListeners(address.port, closers.length);
    closers.push(listen("a"), listen("b"));
    try {
      for (let i = 0; i < 2; i++) {
        assert.ok(!(await listenersReached()).includes("old"));
        await closers.shift()!();
      }
      assert.deepEqual(await listenersReached(), ["a", "b"]);
    } finally {
      for (const close of closers) await close();
    }
  },
);
