// The --config file: its precedence, its errors with line numbers, and CONFIG REWRITE.

import assert from "node:assert/strict";
import { needsUnix } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";

async function withFile(text: string, run: (path: string) => Promise<void>): Promise<void> {
  const directory = await Deno.makeTempDir({ dir: ROOT, prefix: ".tmp-config-" });
  try {
    const path = `${directory}/mayfly.conf`;
    await Deno.writeTextFile(path, text);
    await run(path);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

Deno.test("variables and flags override --config, and CONFIG REWRITE updates the file", async () => {
  const text = "# limits\nmax-clients 50\n\nidle-timeout 100 # odd\n";
  await withFile(text.replace(" # odd", ""), async (path) => {
    {
      await using server = await startServer({
        flags: ["--config", path, "--max-key-bytes", "100"],
        env: { MAYFLY_IDLETIMEOUT: "200" },
      });
      using client = await connect(server.port);
      const get = async (name: string) =>
        (plain(await client.command("CONFIG", "GET", name)) as string[])[1];
      assert.deepEqual(
        [await get("maxclients"), await get("timeout"), await get("max-key-bytes")],
        ["50", "200", "100"],
      );
      await client.command("CONFIG", "SET", "maxclients", "60", "loglevel", "warning");
      await client.command("CONFIG", "SET", "search-default-dialect", "1");
      assert.equal(plain(await client.command("CONFIG", "REWRITE")), "+OK");
    }
    const rewritten = await Deno.readTextFile(path);
    assert.equal(
      rewritten,
      "# limits\nmax-clients 60\n\nidle-timeout 200\nmaxmemory-policy allkeys-lru\n" +
        "log-level warning\nsearch-default-dialect 1\n",
    );
    await using server = await startServer({ isQuiet: true, flags: ["--config", path] });
    using client = await connect(server.port);
    assert.deepEqual(plain(await client.command("CONFIG", "GET", "maxclients")), [
      "maxclients",
      "60",
    ]);
    assert.match(String(plain(await client.command("CONFIG", "GET", "search-default-*"))), /,1$/);
  });
});

Deno.test(
  "CONFIG REWRITE keeps unchanged lines, follows a symlink, and keeps the file's permissions",
  needsUnix("file modes"),
  async () => {
    const text =
      '# sizes\nmaxmemory  64mb\nttl-rule "a:*=5"\nttl-rule b:*=6\nrequirepass secret\n' +
      "maxmemory-policy allkeys-lru\n";
    await withFile(text, async (path) => {
      const link = `${path}.link`;
      await Deno.chmod(path, 0o600);
      await Deno.symlink(path, link);
      await using server = await startServer({ flags: ["--config", link] });
      using client = await connect(server.port);
      assert.equal(plain(await client.command("AUTH", "secret")), "+OK");
      assert.equal(plain(await client.command("CONFIG", "REWRITE")), "+OK");
      assert.equal(await Deno.readTextFile(path), text);
      await client.command("CONFIG", "SET", "maxmemory", "32mb", "default-ttl", "9");
      assert.equal(plain(await client.command("CONFIG", "REWRITE")), "+OK");
      const changed = text.replace("64mb", "33554432");
      assert.equal(await Deno.readTextFile(path), `${changed}default-ttl 9\n`);
      assert.ok((await Deno.lstat(link)).isSymlink);
      assert.equal((await Deno.stat(path)).mode! & 0o777, 0o600);
      await Deno.remove(link);
    });
  },
);

Deno.test("the password is read, and CONFIG REWRITE preserves the file, whichever editor saved it", async () => {
  const text = "# cache\r\nrequirepass secret\r\nmax-clients 50\r\n", marked = `\ufeff${text}`;
  for (const saved of [text, marked]) {
    await withFile("", async (path) => {
      await Deno.writeTextFile(path, saved);
      await using server = await startServer({ workers: 1, flags: ["--config", path] });
      using client = await connect(server.port);
      assert.match(String(plain(await client.command("GET", "a"))), /^-NOAUTH/);
      assert.equal(plain(await client.command("AUTH", "secret")), "+OK");
      await client.command("CONFIG", "SET", "maxclients", "60", "default-ttl", "9");
      assert.equal(plain(await client.command("CONFIG", "REWRITE")), "+OK");
      const rewritten = await Deno.readTextFile(path);
      assert.equal(
        rewritten,
        `${text.replace("50", "60")}maxmemory-policy allkeys-lru\r\ndefault-ttl 9\r\n`,
      );
    });
  }
});

Deno.test("an invalid config file stops startup, and the error names its line", async () => {
  for (
    const [text, expected] of [
      ["max-clients 10\nnosuch 1\n", /line 2: unknown setting "nosuch"/],
      ["port\n", /line 1: port has no value/],
      ["\n\nport abc\n", /line 3: port must be an integer/],
      ["config other.conf\n", /line 1: unknown setting "config"/],
    ] as const
  ) {
    await withFile(text, async (path) => {
      const { code, stderr } = await runMayfly(["serve", "--config", path]);
      assert.equal(code, 2);
      assert.match(stderr, expected);
      assert.ok(stderr.includes(path), stderr);
    });
  }
  const { code, stderr } = await runMayfly(["serve", "--config", "/nonexistent/mayfly.conf"]);
  assert.equal(code, 2);
  assert.match(stderr, /cannot read --config "\/nonexistent\/mayfly.conf": no such file/);
});

Deno.test("CONFIG REWRITE writes no file that the next start would refuse", async () => {
  await withFile("maxmemory 8mb\n", async (path) => {
    await using server = await startServer({ workers: 1, flags: ["--config", path] });
    using client = await connect(server.port);
    const config = async (...words: string[]) =>
      `${plain(await client.command("CONFIG", ...words))}`;
    assert.match(await config("SET", "maxmemory", "4096"), /^-ERR .* write 4096mb$/);
    assert.equal(await config("SET", "maxmemory", "1"), "+OK");
    assert.match(await config("REWRITE"), /^-ERR .*the next start would fail: .* at least 100kb/);
    assert.equal(await Deno.readTextFile(path), "maxmemory 8mb\n");
    assert.match(await config("SET", "maxmemory", "1gb"), /^-ERR .* at most 16777216 bytes/);
    assert.equal(await config("SET", "maxmemory", "10mb"), "+OK");
    assert.equal(await config("REWRITE"), "+OK");
  });
});

Deno.test("CONFIG SET rejects huge input, and a restart after CONFIG REWRITE keeps the rest", async () => {
  const path = await Deno.makeTempFile(), rule = '"llm:* coalesce=3S';
  try {
    {
      await using server = await startServer({ workers: 1, flags: ["--config", path] });
      using client = await connect(server.port);
      const config = async (...words: string[]) =>
        `${plain(await client.command("CONFIG", ...words))}`;
      const huge = "a* ".repeat(1_000_000), many = Array(5000).fill("hz");
      assert.match(
        await config("SET", "cache-rule", huge),
        /'cache-rule'.* longer than 262144 bytes$/,
      );
      assert.match(await config("SET", "hz", huge), /'hz'.* longer than 4096 bytes$/);
      assert.match(await config("SET", huge, "1"), /name is longer than 4096 bytes$/);
      for (const verb of ["GET", "SET"]) {
        assert.match(await config(verb, ...many), /at most 4096 arguments$/);
      }
      const pairs = ["cache-rule", rule, "requirepass", "new"];
      assert.equal(await config("SET", "slowlog-max-len", "7", ...pairs), "+OK");
      assert.equal(await config("REWRITE"), "+OK");
    }
    await using server = await startServer({ workers: 1, flags: ["--config", path] });
    using client = await connect(server.port);
    assert.match(`${plain(await client.command("DBSIZE"))}`, /^-NOAUTH/);
    assert.equal(plain(await client.command("AUTH", "new")), "+OK");
    for (const pair of [["cache-rule", rule], ["slowlog-max-len", "7"]]) {
      assert.deepEqual(plain(await client.command("CONFIG", "GET", pair[0])), pair);
    }
  } finally {
    await Deno.remove(path);
  }
});
