// suite: long
// `mayfly import --verify`, and exit codes of import and export that admit everything left out.
import assert from "node:assert/strict";
import { parseAddress } from "../../../src/cli/transfer/server_source.ts";
import { findSourceNodes } from "../../../src/cli/transfer/source_nodes.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { contentsOf, differencesOf } from "../../support/data/server_contents.ts";
import { needsAll } from "../../support/needs.ts";
import { ask } from "../../support/servers/node_group.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { startServer } from "../../support/servers/server.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

type Server = { readonly port: number };

const AT_MS = Date.UTC(2100, 0);
const DATA =
  `SET text 1; SET ending 1 PXAT ${AT_MS}; HSET hash a 1 b 2; RPUSH list a b; SADD set 1 2;
  ZADD scores 1 a 2 b; HSET fields a 1 b 2; HPEXPIREAT fields ${AT_MS} FIELDS 1 a; PFADD hll a;
  XADD stream 1 a 1; XGROUP CREATE stream g 0; XREADGROUP GROUP g c STREAMS stream >; SELECT 3; SET other 1`;
const addressOf = ({ port }: Server) => `redis://127.0.0.1:${port}`;
const loadLibrary = (server: Server, name: string) =>
  ask(
    server,
    "FUNCTION",
    "LOAD",
    "REPLACE",
    `#!lua name=lib\nredis.register_function('${name}', function() end)`,
  );

async function run({ port }: Server, commands: string): Promise<void> {
  using client = await connect(port);
  const replies = await client.pipeline(commands.split(/;\s*/).map((line) => line.split(" ")));
  for (const reply of replies) assert.doesNotMatch(String(plain(reply)), /^-[A-Z]/);
}

/** Runs a tool, checks its exit code, and returns its output. */
async function exits(expected: number, { port }: Server, ...args: string[]): Promise<string> {
  const { code, stdout, error } = await runHere(...args, "--port", String(port));
  assert.equal(code, expected, `${args}: ${stdout}${error}`);
  return stdout + error;
}

Deno.test(
  "--verify names each kind of difference, and writes nothing",
  needsReference(),
  async () => {
    await using source = await startReference();
    await using target = await sharedServer({ workers: 1 });
    await loadLibrary(source, "f");
    await run(source, `${DATA}; SAVE`);
    const file = `${source.directory}/dump.rdb`;
    const cases = [
      ["PFCOUNT hll; SET brief 1 PX 900", null],
      [`PEXPIREAT ending ${AT_MS + 1000}`, null],
      [`PEXPIREAT ending ${AT_MS + 1001}`, 'the TTL differs: "ending"'],
      ["PERSIST ending", 'the TTL differs: "ending"'],
      ["EXPIRE list 9000", 'the TTL differs: "list"'],
      ["HPERSIST fields FIELDS 1 a", `a field's TTL differs: "fields"`],
      ["SET hash 1", 'a string instead of a hash: "hash"'],
      ["SELECT 3; DEL other", 'missing in the target (database 3): "other"'],
      ["SET größe 1", 'only in the target: "größe"'],
      ["SELECT 5; SET text 1", 'only in the target (database 5): "text"'],
      ["FUNCTION FLUSH", 'missing in the target: "#!lua name=lib"'],
      ...[
        "INCR text",
        "HSET hash a 2 b 1",
        "RPOPLPUSH list list",
        "SADD set x",
        "ZADD scores 1.5 a",
        "PFADD hll b",
        "XACK stream g 1",
        "XDEL stream 1",
      ]
        .map((change) => [change, `the value differs: "${change.split(" ")[1]}"`]),
    ] as const;
    for (const [change, difference] of cases) {
      await run(target, "FLUSHALL");
      await exits(0, target, "import", file);
      await run(target, change);
      // The second run would pass if the first had repaired the difference.
      for (const from of [file, addressOf(source)]) {
        const output = await exits(difference === null ? 0 : 1, target, "import", from, "--verify");
        assert.ok(
          output.includes(difference ? `${difference}\nfound 1 difference` : "10 keys equal"),
          output,
        );
      }
    }
    await run(target, `SET extra 1; PEXPIREAT ending ${AT_MS + 5000}`);
    await exits(0, target, "import", file, "--verify", "--match", "en*", "--ttl-tolerance", "5000");
    await exits(0, target, "import", `${addressOf(source)}/3`, "--verify");
    assert.match(await exits(1, target, "import", file, "--verify", "--match", "typo*"), /no key/);
    await exits(2, target, "import", file, "--verify", "--replace");
  },
);

Deno.test(
  "an import fails for anything left out, unless it is excluded",
  needsReference(),
  async () => {
    await using source = await startReference({ config: "databases 100" });
    await using target = await sharedServer({ workers: 1 });
    const importing = (code: number, ...flags: string[]) =>
      exits(code, target, "import", addressOf(source), ...flags);
    await run(source, DATA);
    await loadLibrary(source, "f");
    await importing(0);
    assert.deepEqual(
      differencesOf(await contentsOf(source.port), await contentsOf(target.port)),
      [],
    );
    assert.match(await importing(0), /11 skipped: they already exist/);
    await run(target, "INCR text");
    await loadLibrary(target, "g");
    assert.match(await importing(1), /already exists.*"text"\n.*already exists.*name=lib/);
    await importing(0, "--skip", "existing");
    await importing(0, "--replace");

    await run(source, "ACL SETUSER default -function");
    await importing(0);
    await run(source, "ACL SETUSER default -sync");
    assert.match(await importing(1), /NOPERM.*"functions"/);
    await importing(0, "--skip", "functions");
    await importing(2, "--skip", "function");
    for (const rule of ["+function", "-info"]) {
      await run(source, `SELECT 70; SET far 1; ACL SETUSER default ${rule}`);
      assert.match(await importing(1), /0 to 15: "far"/);
    }
    assert.match(await importing(1, "--db", "0"), /may have taken writes.*NOPERM.*'info'/);
    await importing(0, "--db", "0", "--skip", "point-in-time");
  },
);

Deno.test(
  "an export takes field TTLs to Redis 8.8 and Valkey 9.1, and fails for anything left out",
  needsAll(needsReference(), needsReference("valkey")),
  async () => {
    await using source = await sharedServer({ workers: 1 });
    const file = Deno.makeTempFileSync();
    using _ = { [Symbol.dispose]: () => Deno.removeSync(file) };
    const exporting = (code: number, ...flags: string[]) =>
      exits(code, source, "export", file, ...flags);
    const pairs = Array.from({ length: 2000 }, (_, i) => `f${i} ${i}`).join(" ");
    await run(source, `${DATA}; HSET large ${pairs}; HPEXPIREAT large ${AT_MS} FIELDS 2 f1 f999`);
    assert.match(await exporting(1), /1 skipped: not representable in portable.*"fields"/);
    for (const [reference, format] of [["redis", "redis-8.8"], ["valkey", "valkey-9"]] as const) {
      await exporting(0, "--format", format);
      await using other = await startReference({ reference, file });
      const [expected, actual] = await Promise.all(
        [source, other].map(({ port }) => contentsOf(port, true)),
      );
      assert.deepEqual(differencesOf(expected, actual), []);
    }
    await run(
      source,
      "XADD jobs IDMP p 1 * a 1; JSON.SET doc $ [1.50,9007199254740993]; SELECT 2; FT.CREATE index SCHEMA a TAG",
    );
    const output = await exporting(1, "--format", "valkey-9");
    for (const line of [/IDMP.*"jobs"/, /valkey-9.*"doc"/]) {
      assert.match(
        output,
        line,
      );
    }
    await run(source, "ACL SETUSER default -sync");
    for (const skip of [[], ["--skip", "indexes"]]) {
      const flags = ["--format", "redis-8.8", "--port", `${source.port}`, ...skip];
      const { code, warnings } = await runHere("export", file, ...flags);
      assert.deepEqual(
        [code, /search index "index"/.test(warnings.join())],
        [0, skip.length === 0],
      );
    }
    await run(source, "JSON.SET doc $[0] 1.5");
    await exits(0, source, "import", file, "--verify");
    await run(source, "JSON.SET doc $[1] 9007199254740992");
    await exits(1, source, "import", file, "--verify");
    await run(source, "ACL SETUSER default resetkeys ~h*");
    assert.match(await exporting(1, "--skip", "indexes"), /NOPERM.*"text"/);
  },
);

Deno.test("a restart of a standalone source, which invalidates the scan, is an error", async () => {
  await using first = await startServer({ workers: 1 });
  const { verify } = await findSourceNodes(parseAddress(addressOf(first)).link);
  await verify();
  await first.kill();
  await using _ = await startServer({ workers: 1, port: first.port });
  await assert.rejects(verify(), /has restarted/);
});
