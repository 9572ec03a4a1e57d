// The tools' connection, against a socket that replies from a script, one byte at a time.
import assert from "node:assert/strict";
import { Connection, ConnectionError, withTimeout } from "../../../../src/cli/client/connection.ts";
import type { ClientSocket } from "../../../../src/cli/client/socket.ts";

/** After the replies the socket ends, or with `hangs` stays silent. */
function scripted(replies: string, { login = null as string[] | null, hangs = false } = {}) {
  const bytes = new TextEncoder().encode(replies), seen = { written: "", isClosed: false };
  let at = 0;
  const socket = {
    read(into: Uint8Array) {
      if (at === bytes.length) return hangs ? new Promise(() => {}) : Promise.resolve(null);
      into[0] = bytes[at++];
      return Promise.resolve(1);
    },
    write(request: Uint8Array) {
      seen.written += String.fromCharCode(request[0]);
      return Promise.resolve(1);
    },
    close: () => seen.isClosed = true,
  };
  const open = () => Promise.resolve(socket as unknown as ClientSocket);
  return { connection: new Connection({ name: "db", login, open }), seen };
}

Deno.test("Connection.ask() logs in, and decodes nested replies", async () => {
  const { connection, seen } = scripted(
    "+OK\r\n*5\r\n:-1\r\n$-1\r\n*-1\r\n*2\r\n$4\r\né\r\n\r\n*0\r\n+done\r\n",
    { login: ["AUTH", "p"] },
  );
  await connection.open();
  assert.deepEqual(await connection.ask(["X"]), [-1, null, null, ["é\r\n", []], "done"]);
  assert.equal(seen.written, "*2\r\n$4\r\nAUTH\r\n$1\r\np\r\n*1\r\n$1\r\nX\r\n");
});

Deno.test("Connection.pipeline() throws the first error and stays usable", async () => {
  const { connection } = scripted("+OK\r\n*2\r\n-ERR one\r\n:1\r\n-ERR two\r\n:7\r\n");
  await connection.open();
  await assert.rejects(connection.pipeline([["A"], ["B"], ["C"]]), {
    message: "db rejected B: ERR one",
    reason: "ERR one",
  });
  assert.equal(await connection.ask(["D"]), 7);
  await assert.rejects(connection.ask(["E"]), ConnectionError);
});

Deno.test("Connection closes its socket after a failed login or a timeout", async () => {
  const refused = scripted("-WRONGPASS no\r\n", { login: ["AUTH", "p"] });
  await assert.rejects(refused.connection.open(), /db rejected AUTH: WRONGPASS no/);
  assert.ok(refused.seen.isClosed);
  const { connection, seen } = scripted("$5\r\nab", { hangs: true });
  await connection.open();
  const asked = withTimeout(connection, 1, () => connection.ask(["GET", "k"]));
  await assert.rejects(asked, /db did not answer within 1 ms/);
  assert.ok(seen.isClosed);
});
