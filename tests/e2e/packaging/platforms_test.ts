// suite: long
// The code paths of macOS, Windows and arm64, selected by MAYFLY_TEST_PLATFORM. Without SO_REUSEPORT Linux rejects a second
// listener just as those systems do.
import assert from "node:assert/strict";
import { connect as connectTls } from "node:tls";
import { selectedRuntime } from "../../../tools/build/node_runtime.ts";
import { until } from "../../support/polling.ts";
import { makeCertificates, renewCertificate } from "../../support/servers/certificates.ts";
import { needs, needsLinux } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { freePort, runMayfly, startServer } from "../../support/servers/server.ts";
import { readStats } from "../../support/servers/server_numbers.ts";

const WORKERS = 3;

async function withFolder(use: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "mayfly größe " });
  try {
    await use(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Whether another socket can join the listeners on this port. */
function isReusable(port: number): boolean {
  try {
    Deno.listen({ hostname: "127.0.0.1", port, reusePort: true }).close();
    return true;
  } catch {
    return false;
  }
}

for (const platform of ["darwin-aarch64", "windows-x86_64", "linux-aarch64"]) {
  const hasReusePort = platform.startsWith("linux");
  // Without SO_REUSEPORT, only Deno lets several threads accept on one port.
  const spreadsClients = hasReusePort || selectedRuntime() === "deno";
  Deno.test({
    name: `as ${platform}, several workers serve RESP and HTTP and keep data over a restart`,
    ...hasReusePort ? needsLinux("SO_REUSEPORT") : {},
    fn: () =>
      withFolder(async (folder) => {
        const env = { MAYFLY_TEST_PLATFORM: platform };
        const flags = ["--persistence", "on", "--data-dir", folder];
        {
          await using server = await startServer({ env, flags, workers: WORKERS });
          using client = await connect(server.port);
          await client.command("SET", "in snapshot", "1");
          assert.equal(plain(await client.command("SAVE")), "+OK");
          await client.command("SET", "in WAL", "2");
          const answer = await fetch(`http://127.0.0.1:${server.httpPort}/v1/keys/in%20WAL`);
          assert.equal(await answer.text(), "2");

          await using pool = new AsyncDisposableStack();
          await until("a second worker accepts a connection", async () => {
            const more = await Promise.all(Array.from({ length: 8 }, () => connect(server.port)));
            for (const each of more) pool.use(each);
            return (await readStats(client)).connections_per_worker as number[];
          }, (counts) => !spreadsClients || counts.filter((count) => count > 0).length > 1);
          assert.deepEqual([server.port, server.httpPort].map(isReusable), [
            hasReusePort,
            hasReusePort,
          ]);
          const notices = server.output().stderr.match(
            /(?<=one worker serves )(?:HTTP and TLS|all)/g,
          );
          assert.deepEqual(
            notices,
            hasReusePort ? null : [spreadsClients ? "HTTP and TLS" : "all"],
          );
        }
        await using server = await startServer({ env, flags, workers: 1 });
        using client = await connect(server.port);
        assert.deepEqual(plain(await client.command("MGET", "in snapshot", "in WAL")), ["1", "2"]);
      }),
  });
}

Deno.test("without SO_REUSEPORT and undocumented options, one worker accepts all clients", async () => {
  const env = { MAYFLY_TEST_PLATFORM: "darwin-x86_64", MAYFLY_PUBLIC_RUNTIME: "yes" };
  await using server = await startServer({ env, workers: 2 });
  assert.match(server.output().stderr, /one worker serves all connections/);
});

Deno.test("as Windows, --unix-socket is ignored with a log line unless it is the only address", async () => {
  await withFolder(async (folder) => {
    const env = { MAYFLY_TEST_PLATFORM: "windows-x86_64" },
      flags = ["--unix-socket", `${folder}/s`];
    await using server = await startServer({ env, flags, workers: 1 });
    assert.match(server.output().stderr, /--unix-socket is not supported .* and is ignored/);
    assert.deepEqual([...Deno.readDirSync(folder)], []);
    const alone = await runMayfly([...flags, "--port", "off", "--http-port", "off"], { env });
    assert.equal(alone.code, 1);
    assert.match(alone.stderr, /--unix-socket is not supported on this platform/);
  });
});

for (const authClients of ["no", "optional"]) {
  Deno.test({
    name: `without SO_REUSEPORT a certificate is renewed (--tls-auth-clients ${authClients})`,
    ...needs("openssl"),
    fn: () =>
      withFolder(async (folder) => {
        await makeCertificates(folder);
        const ports = authClients === "no" ? [freePort(), freePort()] : [freePort()];
        await using server = await startServer({
          env: { MAYFLY_TEST_PLATFORM: "darwin-aarch64" },
          workers: 2,
          flags: [
            ...["--tls-cert-file", `${folder}/cert.pem`, "--tls-key-file", `${folder}/key.pem`],
            ...["--tls-ca-cert-file", `${folder}/ca.pem`, "--tls-auth-clients", authClients],
            ...ports.flatMap((port, i) => [["--tls-port", "--https-port"][i], `${port}`]),
          ],
        });
        const ca = await Deno.readTextFile(`${folder}/ca.pem`);
        const serials = () => Promise.all(ports.map((port) => serialOf(port, ca)));
        const logged = (text: string) =>
          until(text, () => Promise.resolve(server.output().stderr), (log) => log.includes(text));
        const before = await serials();

        if (authClients === "no") {
          await Deno.copyFile(`${folder}/ca.pem`, `${folder}/cert.pem`);
          await logged("cannot load the new certificate, keeping the old one");
          assert.deepEqual(await serials(), before);
        }
        await renewCertificate(folder);
        await logged("reloaded the TLS certificate");
        assert.ok((await serials()).every((serial) => !before.includes(serial)));
      }),
  });
}

function serialOf(port: number, ca: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connectTls({ host: "127.0.0.1", servername: "localhost", port, ca }, () => {
      const { serialNumber } = socket.getPeerCertificate();
      socket.on("close", () => resolve(serialNumber)).destroy();
    }).on("error", reject);
  });
}

Deno.test({
  name: "the default maxmemory starts under a commit limit equal to the machine's memory",
  ...needsLinux("ulimit -d"),
  fn: () =>
    withFolder(async (folder) => {
      const dataBytesMax = Deno.systemMemoryInfo().total;
      const flags = ["--persistence", "on", "--data-dir", folder];
      await using server = await startServer({ dataBytesMax, flags, workers: 1 });
      using client = await connect(server.port);
      assert.equal(plain(await client.command("SET", "a", "x".repeat(10_000_000))), "+OK");
      assert.equal(plain(await client.command("SAVE")), "+OK");
      assert.match(server.output().stderr, /the system limits reserved memory: maxmemory is/);

      const refused = await runMayfly(["--port", "0", "--maxmemory", "1024gb"], { dataBytesMax });
      assert.equal(refused.code, 1);
      assert.match(refused.stderr, /^mayfly: cannot reserve .* for --maxmemory 1 TiB: .*ulimit -d/);

      await server.stop();
      const verify = (...flags: string[]) =>
        runMayfly(["wal", "verify", folder, ...flags], { dataBytesMax });
      assert.equal((await verify("--workers", "1")).code, 0);
      assert.equal((await verify("--maxmemory", "1024gb")).stderr, refused.stderr);
    }),
});

Deno.test("the startup log names version, data directory, fsync policy and eviction policy", async () => {
  await withFolder(async (folder) => {
    await using server = await startServer({
      workers: 1,
      flags: ["--persistence", "on", "--data-dir", folder, "--maxmemory-policy", "volatile-ttl"],
    });
    const { stderr } = server.output();
    const runtime = selectedRuntime() === "deno" ? "Deno" : "Node\\.js";
    assert.match(
      stderr,
      new RegExp(`mayfly \\d+\\.\\d+\\.\\d+(?:-dev)? \\(${runtime} .*\\), pid ${server.pid}\\n`),
    );
    const policy = "fsync policy interval: writes are synced to disk every 100 ms";
    assert.ok(stderr.includes(`data directory ${Deno.realPathSync(folder)}, ${policy}`), stderr);
    assert.match(
      stderr,
      /eviction policy volatile-ttl, as configured: at maxmemory, the keys that expire soonest/,
    );
  });
});
