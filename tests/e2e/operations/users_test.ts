// Users from an ACL file, over TCP, HTTP and WebSocket, and ACL SAVE.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";

const FILE =
  "user default on >all ~* &* +@all\nuser app on >pass ~app:* &news:* +@read +set +publish\n";

Deno.test("users of --aclfile log in over TCP and HTTP, follow their rules, and are saved", async () => {
  const folder = await Deno.makeTempDir({ prefix: "mayfly-users-" }), path = `${folder}/users.acl`;
  try {
    await Deno.writeTextFile(path, FILE);
    await using server = await startServer({ workers: 2, flags: ["--aclfile", path] });
    using admin = await connect(server.port);
    assert.equal(plain(await admin.command("AUTH", "all")), "+OK");
    using app = await connect(server.port);
    assert.equal(plain(await app.command("AUTH", "app", "pass")), "+OK");
    assert.equal(plain(await app.command("SET", "app:1", "one")), "+OK");

    const status = async (path: string, user?: string) => {
      const headers = user === undefined ? {} : { authorization: `Basic ${btoa(user)}` };
      const answer = await fetch(`http://127.0.0.1:${server.httpPort}${path}`, { headers });
      await answer.body?.cancel();
      return answer.status;
    };
    assert.equal(await status("/get?key=app:1"), 401);
    assert.equal(await status("/get?key=app:1", "app:wrong"), 401);
    assert.equal(await status("/get?key=app:1", "app:pass"), 200);
    assert.equal(await status("/get?key=other", "app:pass"), 403);
    assert.equal(await status("/metrics", "app:pass"), 403);
    assert.equal(await status("/get?key=other", "default:all"), 200);
    assert.notDeepEqual(plain(await admin.command("ACL", "LOG")), []);
    assert.equal(plain(await admin.command("ACL", "LOG", "RESET")), "+OK");
    assert.deepEqual(plain(await admin.command("ACL", "LOG")), []);

    assert.deepEqual(
      await overSocket(server.httpPort, [
        { command: ["AUTH", "app", "pass"] },
        { command: ["GET", "app:1"] },
        { command: ["GET", "other"] },
        { subscribe: { channels: ["other"] } },
        { subscribe: "stats" },
      ]),
      ["OK", "one", "NOPERM", "NOPERM", "NOPERM"],
    );

    assert.equal(plain(await admin.command("ACL", "SETUSER", "app", "-set")), "+OK");
    assert.match(String(plain(await app.command("SET", "app:1", "two"))), /NOPERM/);
    assert.equal(plain(await admin.command("ACL", "SAVE")), "+OK");
    assert.match(await Deno.readTextFile(path), /^user app on \S+ #[0-9a-f]{64} ~app:\* .* -set$/m);
    await Deno.writeTextFile(path, "user default on >all ~* &* +@all\n");
    assert.equal(plain(await admin.command("ACL", "LOAD")), "+OK");
    await app.ended();
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("an invalid ACL file stops startup, and the error names its line", async () => {
  const path = await Deno.makeTempFile({ prefix: "mayfly-users-" });
  try {
    await Deno.writeTextFile(path, "user a on\nuser b +nosuch\n");
    const args = ["serve", "--port", "0", "--http-port", "off", "--persistence", "off"];
    const { code, stderr } = await runMayfly([...args, "--aclfile", path]);
    assert.equal(code, 1, stderr);
    assert.match(stderr, /--aclfile .*line 2: .*rule 1 of user 'b': Unknown command/);
    const missing = await runMayfly([...args, "--aclfile", `${path}.missing`]);
    assert.equal(missing.code, 1, missing.stderr);
    assert.match(missing.stderr, /cannot read --aclfile/);
  } finally {
    await Deno.remove(path);
  }
});

/** What each message is answered with: its result, or the first word of its error. */
async function overSocket(port: number, messages: readonly unknown[]): Promise<string[]> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}/ws`), answers: string[] = [];
  await new Promise((resolve) => socket.onopen = resolve);
  for (const message of messages) {
    const answer = new Promise<string>((resolve) =>
      socket.onmessage = ({ data }) => {
        const { result, error } = JSON.parse(data);
        resolve(result ?? String(error).split(" ")[0]);
      }
    );
    socket.send(JSON.stringify(message));
    answers.push(await answer);
  }
  const closed = new Promise((resolve) => socket.onclose = resolve);
  socket.close();
  await closed;
  return answers;
}
