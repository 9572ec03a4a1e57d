// The link of `deno task cluster:chaos` that can be cut.
import assert from "node:assert/strict";
import { CutLink } from "../../chaos/cut_link.ts";
import { connect } from "../../support/clients/resp_client.ts";

const SILENT_MS = 100;

Deno.test("a cut link passes nothing, and delivers everything once it is restored", async () => {
  const server = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const link = new CutLink(server.addr.port);
  const client = await connect(link.port), socket = await server.accept();
  await client.send("one");
  const buffer = new Uint8Array(10);
  const read = async () =>
    new TextDecoder().decode(buffer.subarray(0, await socket.read(buffer) ?? 0));
  assert.equal(await read(), "one");
  link.cut();
  await client.send("two");
  const second = read(), silence = new Promise((resolve) => setTimeout(resolve, SILENT_MS, null));
  assert.equal(await Promise.race([second, silence]), null);
  // Who connects meanwhile is not refused.
  const late = await connect(link.port);
  const accepted = server.accept();
  link.mend();
  assert.equal(await second, "two");
  (await accepted).close();
  await late.ended();
  link.close();
  await client.ended();
  assert.equal(await read(), "");
  for (const each of [client, late, socket, server]) each.close();
});
