// suite: long
// Builds the real Dockerfile, and runs the image as its own user on a read-only root.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { parse } from "yaml";
import type { RuntimeName } from "../../../tools/build/node_runtime.ts";
import { currentBundle, denoFilesIn } from "../../../tools/build/server_bundle.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs, needsAll, needsNamespaces, needsNodeRuntime } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { freePort } from "../../support/servers/free_port.ts";
import { NatsServers } from "../../support/servers/nats_servers.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { ContainerImage } from "./container_image.ts";
import {
  CONTAINER_LAUNCHES,
  kubernetes,
  type Manifest,
  manifestsOf,
  podOf,
  read,
  type Variables,
} from "./deploy_templates.ts";
import { PackagedServer } from "./packaged_server.ts";
import { outputOf, run } from "./program_run.ts";
import { assertServes, type Starter } from "./template_check.ts";

const UID = 65532;
const NEEDS = needsAll(
  needsNamespaces(),
  needsNodeRuntime(),
  needs("buildah"),
  needs("debootstrap"),
  needs("npm", "nats-server"),
);
/** The build argument is on, so that one build shows both its effect and that a container can override it. */
const BUILD_ARGUMENTS = { OTEL_DENO: "true" };
const NO_TRACING = { OTEL_DENO: "false" };

/** Returns a new volume, which Docker would give the owner of the image's `/data`. */
function newVolume(image: ContainerImage): DataDirectory {
  const volume = new DataDirectory();
  const { uid, gid } = Deno.statSync(`${image.root}/data`);
  Deno.chownSync(volume.path, uid, gid);
  return volume;
}

/** Starts the image as `docker run` does. */
function startServer(
  image: ContainerImage,
  env: Variables,
  volumes: Variables,
  args: readonly string[] = image.config.Cmd,
): Promise<PackagedServer> {
  // Container runtimes may set a soft limit below the hard one.
  const words = ["prlimit", "--nofile=512:1024", ...image.config.Entrypoint, ...args];
  return PackagedServer.start(image.command(words, env, volumes));
}

function starterOf(image: ContainerImage): Starter {
  return async (args, env, secretsFolder) => {
    await using stack = new AsyncDisposableStack();
    const volumes = { "/data": stack.use(newVolume(image)).path, "/run/secrets": secretsFolder };
    const { output } = stack.use(
      await startServer(image, { ...env, ...NO_TRACING }, volumes, args),
    );
    return Object.assign(stack.move(), { output });
  };
}

/** Docker retries a health check too, whose second a busy machine can exceed. */
async function untilHealthy(image: ContainerImage, test: string[], env: Variables): Promise<void> {
  const command = image.command(test.slice(1), { ...env, ...NO_TRACING });
  await until("the health check passes", () => run(command), ({ code }) => code === 0);
}

async function checkContents(image: ContainerImage): Promise<void> {
  const { User, Cmd, ExposedPorts, Volumes, WorkingDir, StopSignal, Env } = image.config;
  assert.deepEqual([User, Cmd, WorkingDir, StopSignal], ["mayfly", ["serve"], "/data", "SIGTERM"]);
  assert.deepEqual(Object.keys(ExposedPorts), ["6379/tcp", "7171/tcp", "7272/tcp"]);
  assert.deepEqual(Object.keys(Volumes), ["/data"]);
  assert.deepEqual(Env.filter((each) => !each.startsWith("PATH=")).sort(), [
    "MAYFLY_DATA_DIR=/data",
    "MAYFLY_HOST=0.0.0.0,::",
    "MAYFLY_LOG_FORMAT=json",
  ]);
  assert.deepEqual(readdirSync(`${image.root}/usr/local/bin`), ["mayfly"]);
  // The hash in a chunk's name depends on where the packages are cached.
  const namesIn = (folder: string): string[] =>
    denoFilesIn(`${folder}/`, ".").map((path) => path.replace(/-\w{8}\./, ".")).sort();
  assert.deepEqual(
    namesIn(`${image.root}/usr/local/lib/mayfly/bundle`),
    namesIn(ROOT + await currentBundle(ROOT)),
  );
  assert.match((await run(image.command(["touch", "/tmp/file"]))).stderr, /Read-only file system/);
}

async function checkRestart(image: ContainerImage, runtime: RuntimeName): Promise<void> {
  using volume = newVolume(image);
  const port = freePort();
  const env = {
    MAYFLY_PORT: `${port}`,
    MAYFLY_HTTP_PORT: "0",
    MAYFLY_REQUIREPASS: "secret",
    ...NO_TRACING,
  };
  const { Test } = image.config.Healthcheck;
  for (const previous of [null, "kept"]) {
    await using server = await startServer(image, env, { "/data": volume.path });
    await untilHealthy(image, Test, env);
    using client = await connect(port);
    await client.command("AUTH", "secret");
    assert.equal(plain(await client.command("SET", "key", "kept", "GET")), previous);
    assert.equal(plain(await client.command("EVAL", "return 6 * 7", "0")), 42);
    for (const line of server.output.trim().split("\n")) JSON.parse(line);
    assert.match(server.procFile("status"), RegExp(`^Uid:\t${UID}\t`, "m"));
    assert.match(server.procFile("limits"), /^Max open files +1024 +1024/m);
    if (runtime === "deno") checkDenoProcess(server);
    else assert.match(server.output, /\(Node\.js 26\./);
  }
  assert.notDeepEqual(readdirSync(volume.path), []);
  assert.equal((await run(image.command(Test.slice(1), env))).code, 1);
}

function checkDenoProcess(server: PackagedServer): void {
  const [, version] = /^deno==(\S+)/m.exec(read("tools/build/release_deno.txt"))!;
  assert.ok(server.output.includes(`(Deno ${version},`), server.output);
  assert.match(server.procFile("status"), /^Name:\tmayfly$/m);
  assert.match(server.procFile("environ"), /\bDENO_NO_UPDATE_CHECK=1\0/);
  // Without this cache, the server would take half as much memory again.
  assert.match(server.procFile("maps"), /\/dev\/shm\/mayfly-65532\/dep_analysis_cache/);
}

async function checkTracing(image: ContainerImage): Promise<void> {
  const paths: string[] = [];
  await using collector = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    (request) => {
      paths.push(new URL(request.url).pathname);
      return new Response();
    },
  );
  using volume = newVolume(image);
  const httpPort = freePort();
  await using _server = await startServer(
    image,
    {
      MAYFLY_PORT: `${freePort()}`,
      MAYFLY_HTTP_PORT: `${httpPort}`,
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector.addr.port}`,
      OTEL_BSP_SCHEDULE_DELAY: "50",
    },
    { "/data": volume.path },
  );
  await (await fetch(`http://127.0.0.1:${httpPort}/healthz`)).text();
  await until("a span arrives", () => paths.includes("/v1/traces"));
}

/** Runs the first node of each group, with its variables' defaults, free ports and one NATS server. */
async function checkComposeCluster(image: ContainerImage): Promise<void> {
  const { services } = parse(read("deploy/cluster.yaml"), { merge: true });
  await using stack = new AsyncDisposableStack();
  const nats = stack.use(await NatsServers.start());
  const ports = new Map<string, number>();
  const local = (value: string | number): string =>
    `${value}`.replace(/\$\{\w+:-(.*?)\}/, "$1")
      .replace(/\b7[01]0\d\b/, (port) => `${ports.getOrInsertComputed(port, freePort)}`);
  const nodes: Manifest[] = ["node-1", "node-3", "node-5"].map((name) => services[name]);
  for (const { environment, healthcheck } of nodes) {
    const entries = Object.entries<string>(environment).map((
      [name, value],
    ) => [name, local(value)]);
    const env = { ...Object.fromEntries(entries), MAYFLY_CLUSTER: nats.urls.join(), ...NO_TRACING };
    stack.use(await startServer(image, env, { "/data": stack.use(newVolume(image)).path }));
    await untilHealthy(image, healthcheck.test.map(local), env);
  }
  await outputOf(image.command(services["share-out"].entrypoint.map(local), NO_TRACING));
  using client = await connect(ports.get("7001")!);
  assert.match(String(plain(await client.command("CLUSTER", "INFO"))), /^cluster_size:3\b/m);
}

Deno.test("the Dockerfile builds an image that serves", NEEDS, async (t) => {
  await using image = await ContainerImage.build("deno", BUILD_ARGUMENTS);
  await t.step("it has the documented settings and the whole bundle", () => checkContents(image));
  await t.step(
    "it is healthy, stops on SIGTERM and keeps its data",
    () => checkRestart(image, "deno"),
  );
  await t.step("it traces after --build-arg OTEL_DENO=true", () => checkTracing(image));
  for (const [name, launch] of Object.entries(CONTAINER_LAUNCHES)) {
    await t.step(
      `it runs ${name}`,
      () => assertServes(starterOf(image), launch(), "proxy", "disk"),
    );
  }
  await t.step(
    "it runs a Kubernetes cluster's node",
    () => assertServes(starterOf(image), kubernetes("cluster", "proxy"), "proxy"),
  );
  await t.step("it runs the Compose cluster", () => checkComposeCluster(image));
  await t.step("it has the programs that the templates wait with", async () => {
    const programs: string[] = ["cache", "stateful", "cluster"]
      .map((name) => podOf(manifestsOf(name)).containers[0].lifecycle.preStop.exec.command[0]);
    programs.push(parse(read("deploy/cluster.yaml")).services.network.entrypoint[0]);
    for (const program of new Set(programs)) await outputOf(image.command([program, "0"]));
  });
});

Deno.test("the target node builds an image that serves without Deno", NEEDS, async (t) => {
  await using image = await ContainerImage.build("node");
  await t.step("it has no Deno", () => {
    const names = readdirSync(`${image.root}/usr/local/lib/mayfly`);
    assert.deepEqual(names.sort(), ["bundle", "container_entry.sh"]);
  });
  await t.step(
    "it is healthy, stops on SIGTERM and keeps its data",
    () => checkRestart(image, "node"),
  );
  for (const [name, launch] of Object.entries(CONTAINER_LAUNCHES)) {
    await t.step(
      `it runs ${name}`,
      () => assertServes(starterOf(image), launch(), "proxy", "disk"),
    );
  }
  await t.step("it runs the Compose cluster", () => checkComposeCluster(image));
});
