// suite: long
// Tables and hashes from a real S3 server, loaded by the bundle under its own permissions.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { basename } from "node:path";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { currentBundle, filesIn } from "../../../tools/build/server_bundle.ts";
import { SOURCE_ENTRY } from "../../../tools/build/server_entry.ts";
import { ids, USER_KEY, writeParquet } from "../../support/data/parquet_files.ts";
import { BY_ID, nightFile, nightOf } from "../../support/data/versioned_tables.ts";
import { needs, needsAll, needsDeno, needsNodeRuntime } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { S3Relay } from "../../support/servers/s3_relay.ts";
import {
  ADMIN_KEYS,
  BUCKET,
  READER_KEYS,
  s3Environment,
  S3Server,
} from "../../support/servers/s3_server.ts";
import { mayflyCommand, useBundle } from "../../support/servers/serve_task.ts";
import { freePort, startServer } from "../../support/servers/server.ts";

const S3 = `s3://${BUCKET}`;
const ROLE = "arn:aws:iam::123456789012:role/loader";
const NO_KEYS = { AWS_ACCESS_KEY_ID: "", AWS_SECRET_ACCESS_KEY: "" };
/** By default, Deno's cache is below HOME, which the tests replace. */
const DENO_DIR: string = JSON.parse(
  execFileSync(Deno.execPath(), ["info", "--json"], { encoding: "utf8" }),
).denoDir;

interface RunOptions {
  readonly env?: Record<string, string>;
  readonly command?: readonly string[];
}

function stsAnswer(action: string): string {
  return `<${action}Response><${action}Result><Credentials>` +
    `<AccessKeyId>${READER_KEYS.accessKeyId}</AccessKeyId>` +
    `<SecretAccessKey>${READER_KEYS.secretAccessKey}</SecretAccessKey>` +
    `</Credentials></${action}Result></${action}Response>`;
}

Deno.test("serve gives up its access to AWS's variables and HOME", needsDeno("permissions"), () => {
  const probe = `addEventListener("unload", () => console.error(
    ...["AWS_SECRET_ACCESS_KEY", "HOME", "MAYFLY_PORT"].map((name) => Deno.env.get(name))))`;
  const preloads = [`data:text/javascript,${encodeURIComponent(probe)}`];
  const [program, ...words] = mayflyCommand(undefined, { preloads });
  const env = { AWS_SECRET_ACCESS_KEY: "fake", HOME: "/home", MAYFLY_PORT: "1", DENO_DIR };
  const seenBy = (tool: string): string => {
    const { stderr } = new Deno.Command(program, { args: [...words, tool, "--help"], env })
      .outputSync();
    return new TextDecoder().decode(stderr);
  };
  assert.equal(seenBy("table"), "fake /home 1\n");
  assert.equal(seenBy("serve"), "undefined undefined 1\n");
});

Deno.test("the bundle has the SDK in one file, which only a download loads", async () => {
  const paths = filesIn(ROOT, await currentBundle(ROOT));
  const namesWith = (text: RegExp): string[] =>
    paths.filter((path) => path.endsWith(".js") && text.test(Deno.readTextFileSync(ROOT + path)))
      .map((path) => basename(path).replace(/[-.].*/, ""));
  assert.deepEqual(namesWith(/smithy\.api#|aws-sdk-js/), ["aws_exports"]);
  assert.deepEqual(namesWith(/aws_exports/), ["s3_download"]);
});

Deno.test("mayfly loads from S3", needsAll(needs("weed"), needs("openssl")), async (t) => {
  useBundle();
  using folder = new DataDirectory();
  using temporary = new DataDirectory();
  await using server = await startServer();
  await using s3 = await S3Server.start();
  using relay = await S3Relay.start(s3.endpoint, folder.path);

  function spawn(args: readonly string[], options: RunOptions = {}): Deno.ChildProcess {
    const [program, ...words] = options.command ?? mayflyCommand();
    return new Deno.Command(program, {
      args: [...words, ...args, "-p", `${server.port}`],
      clearEnv: true,
      env: {
        PATH: Deno.env.get("PATH")!,
        DENO_DIR,
        NODE_EXTRA_CA_CERTS: `${folder.path}/ca.pem`,
        TMPDIR: temporary.path,
        ...s3Environment(relay.endpoint),
        ...options.env,
      },
      stdout: "piped",
      stderr: "piped",
    }).spawn();
  }
  async function run(expected: number, args: string[], options?: RunOptions): Promise<string> {
    const { code, stdout, stderr } = await spawn(args, options).output();
    const text = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
    assert.equal(code, expected, text);
    assert.doesNotMatch(text, /secret|\n\s+at /);
    if (expected === 0) assert.equal(stderr.length, 0, text);
    return text;
  }
  const load = (expected: number, url: string, options?: RunOptions): Promise<string> =>
    run(expected, ["table", "load", "users", url, ...BY_ID], options);
  const putNight = (key: string, night: number): Promise<void> =>
    s3.put(key, Deno.readFileSync(nightFile(folder, night, 100)));
  const step = (name: string, fn: () => Promise<void>, ignore = false): Promise<boolean> =>
    t.step({
      name,
      ignore,
      fn: async () => {
        relay.requests.length = 0;
        relay.hook = () => {};
        await fn();
        assert.deepEqual([...Deno.readDirSync(temporary.path)], []);
      },
    });
  const object = `${S3}/a b+%20ü?.parquet`;
  await putNight("a b+%20ü?.parquet", 1);

  await step("an update takes its changes and its deletions from objects", async () => {
    await s3.put("gone", Deno.readFileSync(writeParquet(folder, "gone", { id: [100n] })));
    await run(0, ["table", "load", "updated", nightFile(folder, 0, 101), ...BY_ID]);
    const summary = await run(0, ["table", "update", "updated", object, "--delete", `${S3}/gone`]);
    assert.match(summary, /100 changed, 0 unchanged, 1 deleted/);
    await ask(server, "TABLE.DROP", "updated");
  });

  await step("an object is loaded, verified and imported, without a listing", async () => {
    const env = s3Environment(relay.endpoint, READER_KEYS);
    await load(0, object, { env });
    assert.equal(await nightOf(server, 100), 1);
    assert.match(await run(0, ["table", "verify", "users", object], { env }), /100 of 100 rows/);
    await run(0, ["import", object, ...USER_KEY], { env });
    assert.equal(await ask(server, "HGET", "user:7", "night"), "1");
    assert.ok(relay.requests.every(({ url }) => url!.startsWith(`/${BUCKET}/a%20b`)));
    assert.ok(relay.downloads.every(({ headers }) => /^"\w+"$/.test(headers["if-match"]!)));
  });

  await step("the source loads it too", async () => {
    await load(0, object, { command: mayflyCommand(ROOT + SOURCE_ENTRY) });
  });

  await step("Node.js loads it too", async () => {
    await load(0, object, { command: mayflyCommand(undefined, { runtime: "node" }) });
  }, needsNodeRuntime().ignore);

  await step("a request follows the bucket to its region", async () => {
    relay.hook = ({ headers }, response) =>
      headers.authorization!.includes("/eu-west-1/") ||
      response.writeHead(301, { "x-amz-bucket-region": "eu-west-1" }).end();
    await load(0, object);
  });

  await step("a large object arrives in parallel ranges, also if some break off", async () => {
    const columns = { id: ids(0, 400), text: ids(0, 400).map((id) => `${id}`.padEnd(50_000)) };
    const path = writeParquet(folder, "large.parquet", columns, { codec: "UNCOMPRESSED" });
    await s3.put("large.parquet", Deno.readFileSync(path));
    const allStarted = Promise.withResolvers<void>();
    relay.hook = ({ headers }) => {
      if (relay.downloads.length === 3) allStarted.resolve();
      return headers.range && allStarted.promise;
    };
    relay.breakCount = 2;
    await run(0, ["table", "load", "large", `${S3}/large.parquet`, ...BY_ID]);
    assert.equal(relay.downloads.length, 5);
    assert.match(await run(0, ["table", "verify", "large", path]), /400 of 400 rows equal/);
    relay.breakCount = 3;
    assert.match(
      await load(1, object),
      /\?\.parquet cannot be read: its download broke off 3 times/,
    );
  });

  await step("a prefix may have partitions, and over 1,000 parts", async () => {
    using parts = new DataDirectory();
    for (const id of ids(0, 1050)) {
      writeParquet(parts, `group=g%2F${id % 3n}/part-${id}.parquet`, { id: [id], x: [Number(id)] });
    }
    Deno.writeTextFileSync(`${parts.path}/_SUCCESS`, "");
    const url = await s3.putFolder("many/", parts);
    await putNight("many-more/part-0.parquet", 9);
    const loaded = await run(0, ["table", "load", "many", url.slice(0, -1), ...BY_ID]);
    assert.match(loaded, /1050 rows/);
    assert.deepEqual(await ask(server, "TABLE.GET", "many", "IDS", "1049"), [
      ["x", "1049", "group", "g/2"],
    ]);
    assert.match(await run(0, ["table", "verify", "many", parts.path]), /1050 of 1050 rows equal/);
  });

  await step("a prefix has the checks of a folder", async () => {
    const cases = [
      ["_SUCCESS", '{"filenames":["/job/part-0","/job/part-1"]}', /lacks the part "\/job\/part-1"/],
      ["_temporary/0/part-1", "PAR1", /\/_temporary shows that a job has not finished/],
      [
        "part-1.parquet",
        "PAR1",
        /s3:\S+\/part-1\.parquet cannot be read: it has no Parquet footer/,
      ],
      ["part-1.parquet", "", /s3:\S+\/part-1\.parquet cannot be read: it has no Parquet footer/],
      [".part-1.crc", "0", /is the checksum of part-1, which is missing/],
    ] as const;
    for (const [i, [name, body, message]] of cases.entries()) {
      await putNight(`job-${i}/part-0`, 2);
      await s3.put(`job-${i}/${name}`, body);
      assert.match(await load(1, `${S3}/job-${i}/`), message);
    }
    await s3.put("rows.csv", "id,x\n1,2\n");
    assert.match(await load(1, `${S3}/rows.csv`), /rows\.csv cannot be read: it is CSV/);
    assert.equal(await nightOf(server, 100), 1);
  });

  await step("table formats and a lack of space are refused before a download", async () => {
    await putNight("delta/day=1/part-0.parquet", 2);
    await s3.put("delta/_delta_log/00000000000000000000.json", "{}");
    await putNight("iceberg/data/part-0.parquet", 2);
    await s3.put("iceberg/metadata/v1.metadata.json", "{}");
    for (const key of ["delta/", "delta/day=1/", "delta/day=1"]) {
      assert.match(await load(1, `${S3}/${key}`), /s3:\/\/features\/delta is a Delta table/);
    }
    for (const key of ["iceberg", "iceberg/data/"]) {
      assert.match(await load(1, `${S3}/${key}`), /s3:\/\/features\/iceberg is an Iceberg table/);
    }
    relay.hook = (_, response) => response.writeHead(200, { "content-length": 2 ** 50 }).end();
    assert.match(await load(1, object), /has only .* free for its download: set TMPDIR/);
    assert.deepEqual(relay.downloads, []);
  });

  await step("an object that changes after its listing is refused", async () => {
    await putNight("changing/part-0.parquet", 2);
    relay.hook = ({ headers }) => headers.range && putNight("changing/part-0.parquet", 3);
    const text = await load(1, `${S3}/changing/`);
    assert.match(
      text,
      /changing\/part-0\.parquet cannot be read: it has changed during the download/,
    );
    assert.equal(await nightOf(server, 100), 1);
  });

  await step("a loader that is killed during a download leaves no file", async () => {
    const loader = spawn(["table", "load", "users", object, ...BY_ID]);
    relay.hook = ({ headers }, response) => {
      if (headers.range === undefined) return;
      loader.kill("SIGKILL");
      return once(response, "close");
    };
    assert.equal((await loader.output()).signal, "SIGKILL");
  });

  await step("an error names the object and the cause, and no secret", async () => {
    const wrong = { AWS_SECRET_ACCESS_KEY: "wrong-secret" };
    const cases: [string, Record<string, string>, RegExp][] = [
      [`${S3}/absent`, {}, /s3:\/\/features\/absent cannot be read: it does not exist/],
      [`${S3}/absent/`, {}, /s3:\/\/features\/absent\/ cannot be read: no object has this prefix/],
      ["s3://absent/a/", {}, /s3:\/\/absent\/a\/ cannot be read: NoSuchBucket/],
      [`${S3}/rows.csv`, wrong, /rows\.csv\/? cannot be read: SignatureDoesNotMatch.*403/],
      [`${S3}/many/`, s3Environment(relay.endpoint, READER_KEYS), /many\/ .* AccessDenied/],
      [object, { NODE_EXTRA_CA_CERTS: "" }, /parquet cannot be read: .*certificate/],
      [object, NO_KEYS, /parquet cannot be read: .*credentials.*: set AWS_ACCESS_KEY_ID/],
      [object, { AWS_ENDPOINT_URL: `http://127.0.0.1:${freePort()}` }, /parquet .*ECONNREFUSED/],
      [object, { AWS_ENDPOINT_URL: "http://a:secret@127.0.0.1:port" }, /parquet cannot be read/],
      [`s3://key:secret@${BUCKET}/a`, {}, /a URL of S3 is s3:\/\/bucket\/key/],
    ];
    for (const [url, env, message] of cases) assert.match(await load(1, url, { env }), message);
    relay.hook = ({ headers }, response) => {
      const message = `<Message>${headers["x-amz-security-token"]} is bad</Message>`;
      response.writeHead(400).end(`<Error><Code>InvalidToken</Code>${message}</Error>`);
    };
    const env = { AWS_SESSION_TOKEN: "secret-token" };
    assert.match(await load(1, `${S3}/many/`, { env }), /InvalidToken: \*\*\* is bad \(HTTP 400\)/);
  });

  await step("profiles and roles work, and a credential_process is refused", async () => {
    using home = new DataDirectory();
    Deno.mkdirSync(`${home.path}/.aws`);
    const config = [
      "[profile keys]",
      "region = eu-north-1",
      `aws_access_key_id = ${ADMIN_KEYS.accessKeyId}`,
      `aws_secret_access_key = ${ADMIN_KEYS.secretAccessKey}`,
      "[profile process]",
      `credential_process = touch ${temporary.path}/started`,
      ...["keys", "process"].flatMap((source) => [
        `[profile role-of-${source}]`,
        `role_arn = ${ROLE}`,
        `source_profile = ${source}`,
      ]),
    ];
    Deno.writeTextFileSync(`${home.path}/.aws/config`, config.join("\n"));
    const profile = (name: string, keys: object = NO_KEYS): RunOptions => ({
      env: { ...keys, HOME: home.path, AWS_CONFIG_FILE: "", AWS_PROFILE: name },
    });
    const signer = (): string => relay.downloads.at(-1)!.headers.authorization!;
    await load(0, object, profile("keys"));
    assert.match(signer(), /fake-admin\/\d+\/eu-north-1\//);
    for (const name of ["process", "role-of-process"]) {
      const text = await load(1, object, profile(name));
      assert.match(text, /"process" has a credential_process.*aws configure export-credentials/);
    }
    await load(0, object, profile("process", {}));
    assert.match(signer(), /fake-admin\/\d+\/us-east-1\//);
    relay.hook = ({ method }, response) =>
      method === "POST" && response.end(stsAnswer("AssumeRole"));
    await load(0, object, profile("role-of-keys"));
    assert.match(signer(), /fake-reader\//);
  });

  await step("the roles of Kubernetes and of containers work", async () => {
    const { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey } = READER_KEYS;
    const Expiration = new Date(Date.now() + 3_600_000);
    relay.hook = ({ method, url }, response) => {
      if (method === "POST") response.end(stsAnswer("AssumeRoleWithWebIdentity"));
      if (url !== "/role") return;
      response.end(JSON.stringify({ AccessKeyId, SecretAccessKey, Token: "", Expiration }));
    };
    Deno.writeTextFileSync(`${folder.path}/token`, "fake");
    const roles: Record<string, string>[] = [
      { AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: `${folder.path}/token` },
      { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${relay.endpoint}/role` },
    ];
    for (const role of roles) await load(0, object, { env: { ...NO_KEYS, ...role } });
    assert.ok(relay.downloads.every(({ headers }) => /fake-reader/.test(headers.authorization!)));
  });
});
