// suite: long
// Runs the server with the arguments and environment of the Dockerfile and of each file in
// `deploy/`. Only ports, paths, other servers' addresses and the disk cache's size are replaced.
import assert from "node:assert/strict";
import { parse, parseAllDocuments } from "yaml";
import { FLAGS } from "../../../src/config/flags.ts";
import { parseMemorySize } from "../../../src/config/memory_size.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import { CHAT, chat } from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NatsServers } from "../../support/servers/nats_servers.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { freePort, MayflyProcess, RunningServer } from "../../support/servers/server.ts";

// deno-lint-ignore no-explicit-any
type Manifest = any;
type Variables = Record<string, string>;

interface Launch {
  readonly args: readonly string[];
  readonly env: Variables;
  /** The names of the files in `/run/secrets`. */
  readonly secrets?: readonly string[];
}

const PROXY_PORT = Number(FLAGS["proxy-port"].fallback);
const DRAIN_S = FLAGS["proxy-drain-time"].parse(FLAGS["proxy-drain-time"].fallback)! / 1000;
/** The time that closing the WAL may take on a slow disk. */
const STOP_S = 60;
const SECRETS: Variables = { password: "for-redis", "proxy-password": "for/the+proxy=" };
/** What the user sets for Compose and systemd. */
const CHOSEN: Variables = { MAYFLY_PROXY: "http://model:8000", MAYFLY_DISK_CACHE: "16gb" };

const read = (path: string) => Deno.readTextFileSync(`${ROOT}${path}`);
const variablesIn = (text: string): Variables =>
  Object.fromEntries([...text.matchAll(/(MAYFLY_\w+)=(\S+)/g)].map((match) => match.slice(1)));
const manifestsOf = (...names: string[]): Manifest[] =>
  names.flatMap((name) => parseAllDocuments(read(`deploy/kubernetes/${name}.yaml`)))
    .map((document) => document.toJS());
const podOf = (manifests: Manifest[]) =>
  manifests.find(({ spec }) => spec?.template).spec.template.spec;

const DOCKERFILE = read("Dockerfile");
const IMAGE: Launch = {
  args: JSON.parse(/^CMD (.*)/m.exec(DOCKERFILE)![1]),
  env: variablesIn(/^ENV (?:.*\\\n)*.*/m.exec(DOCKERFILE)![0]),
};

/** The `docker run` of the Dockerfile's comment. */
function dockerRun(): Launch {
  const env = variablesIn(DOCKERFILE.match(/--env \S+/g)!.join(" "));
  assert.ok("MAYFLY_REQUIREPASS" in env && "MAYFLY_PROXY_PASSWORD" in env);
  const { password: MAYFLY_REQUIREPASS, "proxy-password": MAYFLY_PROXY_PASSWORD } = SECRETS;
  return { ...IMAGE, env: { ...IMAGE.env, ...env, MAYFLY_REQUIREPASS, MAYFLY_PROXY_PASSWORD } };
}

function compose(shell: Variables, ...names: string[]): Launch {
  const env = { ...IMAGE.env }, secrets: string[] = [];
  for (const name of names) {
    const { services: { mayfly }, secrets: declared } = parse(read(`deploy/${name}`));
    for (const [variable, text] of Object.entries<string>(mayfly.environment)) {
      env[variable] = text.replace(/\$\{(\w+):[-?](.*)\}/, (_, key, other) => shell[key] ?? other);
    }
    secrets.push(...mayfly.secrets.filter((secret: string) => secret in declared));
  }
  return { ...IMAGE, env, secrets };
}

function systemd(environmentFile: Variables, ...names: string[]): Launch {
  const unit = names.map((name) => read(`deploy/${name}`)).join("");
  const all = (key: string) => unit.match(RegExp(`(?<=^${key}=).+`, "gm"))!;
  return {
    args: all("ExecStart").at(-1)!.replaceAll("${CREDENTIALS_DIRECTORY}", "/run/secrets")
      .split(" ").slice(1),
    env: { ...variablesIn(all("Environment").join(" ")), ...environmentFile },
    secrets: all("LoadCredential").map((each) => each.split(":")[0]),
  };
}

/** Resolves a pod's variables as the kubelet does. The proxy's secret comes with `proxy.yaml`. */
function kubernetes(...names: string[]): Launch {
  const manifests = manifestsOf(...names), [container] = podOf(manifests).containers;
  const env = { ...IMAGE.env };
  const secrets: Variables = { mayfly: SECRETS.password, "mayfly-nats": "unused" };
  if (names.includes("proxy")) secrets["mayfly-proxy"] = SECRETS["proxy-password"];
  for (const { configMapRef: { name, optional } } of container.envFrom) {
    const map = manifests.find((each) => each.kind === "ConfigMap" && each.metadata.name === name);
    assert.ok(map !== undefined || optional, name);
    Object.assign(env, map?.data);
  }
  for (const { name, value, valueFrom = {} } of container.env) {
    const { secretKeyRef, resourceFieldRef, fieldRef } = valueFrom;
    const [kind, resource] = resourceFieldRef?.resource.split(".") ?? [];
    const text = value ?? secrets[secretKeyRef?.name] ?? container.resources[kind]?.[resource] ??
      (fieldRef && "1");
    if (text === undefined) assert.ok(secretKeyRef.optional, name);
    else env[name] = text.replace(/\$\((\w+)\)/g, (_: string, other: string) => env[other]);
  }
  return { ...IMAGE, env };
}

/** Asserts that exactly the given features work. */
async function assertServes(launch: Launch, ...features: ("proxy" | "disk")[]): Promise<void> {
  using folder = new DataDirectory();
  await using model = await MockModel.start();
  await using nats = "MAYFLY_CLUSTER" in launch.env ? await NatsServers.start() : null;
  for (const name of launch.secrets ?? []) {
    Deno.writeTextFileSync(`${folder.path}/${name}`, `${SECRETS[name]}\n`);
  }
  const local = (text: string) => text.replace(/^\/(?:run\/secrets|data|var\/lib)/, folder.path);
  const [port, httpPort, proxyPort] = [freePort(), freePort(), freePort()];
  const env = Object.fromEntries(Object.entries(launch.env).map(([k, text]) => [k, local(text)]));
  Object.assign(env, { MAYFLY_PORT: `${port}`, MAYFLY_HTTP_PORT: `${httpPort}` });
  if (env.MAYFLY_PROXY) {
    Object.assign(env, { MAYFLY_PROXY: model.url, MAYFLY_PROXY_PORT: `${proxyPort}` });
  }
  if (parseMemorySize(env.MAYFLY_DISK_CACHE ?? "0")) env.MAYFLY_DISK_CACHE = "16mb";
  if (nats !== null) env.MAYFLY_CLUSTER = nats.urls.join();
  const process = new MayflyProcess(launch.args.map(local), { env });
  await using server = new RunningServer(process, port, httpPort);
  await server.untilLogged(/ready: /);
  const log = server.output().stderr;
  assert.doesNotMatch(log, /has no effect|no password|for-redis|for\/the/);
  assert.equal(log.includes("proxy on port"), features.includes("proxy"));

  using client = await connect(port);
  assert.equal(plain(await client.command("AUTH", SECRETS.password)), "+OK");
  await until(
    "a write succeeds",
    async () => plain(await client.command("SET", "k", "v")) === "+OK",
  );
  const info = String(plain(await client.command("INFO", "all")));
  assert.equal(/^disk_cache_size:[1-9]/m.test(info), features.includes("disk"));
  if (!features.includes("proxy")) return;
  assert.match(await post(proxyPort, SECRETS.password), /^HTTP\/1.1 401/);
  assert.match(await post(proxyPort, SECRETS["proxy-password"]), /^HTTP\/1.1 200.*fwd=miss/s);
  assert.match(await post(proxyPort, SECRETS["proxy-password"]), /^HTTP\/1.1 200.*mayfly; hit/s);
  assert.equal(model.calls.length, 1);
}

/** Sends a chat request with a service's name in `Host`, which `fetch` cannot do. */
async function post(port: number, password: string): Promise<string> {
  const connection = await Deno.connect({ hostname: "127.0.0.1", port });
  const body = JSON.stringify(chat("hello"));
  const request = [
    `POST ${CHAT} HTTP/1.1`,
    "host: mayfly.default.svc:7272",
    `x-mayfly-password: ${password}`,
    "content-type: application/json",
    `content-length: ${body.length}`,
    "connection: close",
    "",
    body,
  ];
  await connection.write(new TextEncoder().encode(request.join("\r\n")));
  return await new Response(connection.readable).text();
}

const WITH_BOTH: Record<string, () => Launch> = {
  "the Dockerfile": dockerRun,
  "compose.yaml": () => compose(CHOSEN, "compose.yaml", "compose.proxy.yaml"),
  "mayfly.service": () =>
    systemd({ MAYFLY_DISK_CACHE: "16gb" }, "mayfly.service", "mayfly.proxy.conf"),
  "cache.yaml": () => kubernetes("cache", "proxy", "disk-cache"),
  "stateful.yaml": () => kubernetes("stateful", "proxy", "disk-cache"),
};
for (const [name, launch] of Object.entries(WITH_BOTH)) {
  Deno.test(`the settings of ${name} provide the proxy and the disk cache`, () =>
    assertServes(launch(), "proxy", "disk"));
}

Deno.test(
  "the settings of a Kubernetes cluster provide the proxy, and ignore the disk cache",
  needs("nats-server"),
  () => assertServes(kubernetes("cluster", "proxy", "disk-cache"), "proxy"),
);

Deno.test("the deployments need neither a model server nor the proxy's password", async () => {
  await assertServes(compose({}, "compose.yaml"));
  await assertServes(systemd({}, "mayfly.service"));
  await assertServes(kubernetes("stateful"));
});

Deno.test("clients reach the proxy's port, and the proxy reaches DNS and the model", () => {
  assert.match(DOCKERFILE, RegExp(`^EXPOSE .* ${PROXY_PORT}$`, "m"));
  const { ports } = parse(read("deploy/compose.proxy.yaml")).services.mayfly;
  assert.deepEqual(ports, [`127.0.0.1:${PROXY_PORT}:${PROXY_PORT}`]);
  for (const names of [["common", "cache"], ["common", "stateful"], ["cluster"]]) {
    const manifests = manifestsOf(...names);
    const first = (kind: string) => manifests.find((each) => each.kind === kind).spec;
    const { name } = podOf(manifests).containers[0].ports
      .find(({ containerPort }: Manifest) => containerPort === PROXY_PORT);
    assert.ok(first("Service").ports.some(({ targetPort }: Manifest) => targetPort === name));
    assert.ok(first("NetworkPolicy").ingress[0].ports.some(({ port }: Manifest) => port === name));
  }
  const [{ data }, { spec }] = manifestsOf("proxy");
  assert.deepEqual(
    spec.egress.flatMap(({ ports }: Manifest) => ports.map(Object.values).map(String)),
    ["UDP,53", "TCP,53", `TCP,${new URL(data.MAYFLY_PROXY).port}`],
  );
});

Deno.test("each grace period covers the drain time and stopping", () => {
  const pods = ["cache", "stateful", "cluster"].map((name) => podOf(manifestsOf(name)));
  const periods = [
    /--stop-timeout (\d+)/.exec(DOCKERFILE)![1],
    /stop_grace_period: (\d+)s/.exec(read("deploy/compose.yaml"))![1],
    /^TimeoutStopSec=(\d+)/m.exec(read("deploy/mayfly.service"))![1],
    ...pods.map(({ terminationGracePeriodSeconds, containers: [{ lifecycle }] }) =>
      terminationGracePeriodSeconds - lifecycle.preStop.exec.command[1]
    ),
  ];
  for (const seconds of periods) assert.ok(Number(seconds) >= DRAIN_S + STOP_S, `${periods}`);
});

Deno.test("the Kubernetes volumes hold the disk cache's file", () => {
  const [{ data }, cache, stateful] = manifestsOf("disk-cache", "cache", "stateful");
  const bytes = (text: string) => parseMemorySize(text)!, fileBytes = bytes(data.MAYFLY_DISK_CACHE);
  assert.ok(fileBytes < bytes(podOf([cache]).volumes[0].emptyDir.sizeLimit));
  // The WAL and snapshots take three times maxmemory, which is at most half of the limit.
  const walBytes = 1.5 * bytes(podOf([stateful]).containers[0].resources.limits.memory);
  const { storage } = stateful.spec.volumeClaimTemplates[0].spec.resources.requests;
  assert.ok(fileBytes + walBytes < bytes(storage));
});
