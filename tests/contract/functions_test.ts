// FUNCTION DUMP and RESTORE transfer libraries between redis-server and mayfly in both directions.
import assert from "node:assert/strict";
import { functionsPayload } from "../../src/rdb/functions.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, plain } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";

const CODES = ["a", "b"].map((name) =>
  `#!lua name=${name}\nredis.register_function('${name}', function(keys, args) return args[1] .. '${
    name.repeat(500)
  }' end)`
);

Deno.test({
  name: "FUNCTION RESTORE accepts the other server's FUNCTION DUMP",
  ...needsReference(),
  fn: async () => {
    await using redis = await startReference();
    await using mayfly = await startServer();
    using theirs = await connect(redis.port);
    using ours = await connect(mayfly.port);
    for (const [from, to] of [[theirs, ours], [ours, theirs]]) {
      await from.command("FUNCTION", "FLUSH");
      await to.command("FUNCTION", "FLUSH");
      for (const code of CODES) await from.command("FUNCTION", "LOAD", code);
      const payload = await from.command("FUNCTION", "DUMP") as Uint8Array;
      assert.equal(plain(await to.command("FUNCTION", "RESTORE", payload)), "+OK");
      assert.equal(plain(await to.command("FCALL", "b", "0", "x")), `x${"b".repeat(500)}`);
      assert.match(
        String(plain(await to.command("FUNCTION", "RESTORE", payload))),
        /already exists/,
      );
      assert.equal(plain(await to.command("FUNCTION", "RESTORE", payload, "REPLACE")), "+OK");
      assert.equal(plain(await to.command("FUNCTION", "RESTORE", payload, "FLUSH")), "+OK");
      assert.match(
        String(plain(await to.command("INFO", "memory"))),
        new RegExp(`number_of_libraries:${CODES.length}\\r`),
      );
      const functionsOf = async (client: typeof to) =>
        /number_of_functions:[1-9]\d*/.exec(String(plain(await client.command("INFO", "memory"))))
          ?.[0];
      assert.equal(await functionsOf(to), await functionsOf(from));
      const twins = [CODES[0], CODES[0].replace("name=a", "name=twin")];
      const clashing = functionsPayload(twins.map((code) => new TextEncoder().encode(code)));
      assert.match(
        String(plain(await to.command("FUNCTION", "RESTORE", clashing, "FLUSH"))),
        /Function a already exists/,
      );
      const damaged = payload.slice();
      damaged[10] ^= 1;
      assert.match(String(plain(await to.command("FUNCTION", "RESTORE", damaged))), /checksum/);
    }
  },
});
