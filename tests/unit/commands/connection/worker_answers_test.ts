// Commands that a single worker answers at once if they affect no client.
import assert from "node:assert/strict";
import { EnginePath } from "../../../support/engine/engine_path.ts";

Deno.test("CLIENT KILL and changes of a user ask the workers only if a client is affected", async () => {
  const cases = [
    ["CLIENT KILL ID 999", ":0\r\n"],
    ["CLIENT KILL TYPE normal SKIPME no type pubsub", ":0\r\n"],
    ["CLIENT KILL 192.0.2.1:1", "-ERR No such client\r\n"],
    ["ACL SETUSER other on", "+OK\r\n"],
    ["ACL DELUSER other", ":0\r\n"],
    ["CLIENT KILL NOT-ID 999 SKIPME no", null],
    ["ACL SETUSER default -get", null],
  ] as const;
  for (const [command, expected] of cases) {
    const path = new EnginePath(), { bus, sessions } = path.engine.services;
    sessions.set(path.session.id, path.session);
    let hasAsked = false;
    bus.ask = () => (hasAsked = true, Promise.resolve([]));
    const reply = await path.lateReplies(`${command}\r\n`);
    if (expected !== null) assert.equal(reply, expected, command);
    assert.equal(hasAsked, expected === null, command);
  }
});
