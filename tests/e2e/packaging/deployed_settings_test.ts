// suite: long
// Runs the server with the arguments and environment of the Dockerfile and of each file in
// `deploy/`, outside a container, which needs no root.
import assert from "node:assert/strict";
import { parse } from "yaml";
import { FLAGS } from "../../../src/config/flags.ts";
import { parseMemorySize } from "../../../src/config/memory_size.ts";
import { needs } from "../../support/needs.ts";
import { MayflyProcess, RunningServer } from "../../support/servers/server.ts";
import {
  compose,
  CONTAINER_LAUNCHES,
  DOCKERFILE,
  kubernetes,
  type Manifest,
  manifestsOf,
  podOf,
  read,
  serviceLaunch,
  systemd,
} from "./deploy_templates.ts";
import { assertServes, type Starter } from "./template_check.ts";

const PROXY_PORT = Number(FLAGS["proxy-port"].fallback);
const DRAIN_S = FLAGS["proxy-drain-time"].parse(FLAGS["proxy-drain-time"].fallback)! / 1000;
/** The time that closing the WAL may take on a slow disk. */
const STOP_S = 60;

/** Keeps the data in the secrets' folder. */
const startLocally: Starter = async (args, variables, folder) => {
  const local = (text: string) => text.replace(/^\/(?:run\/secrets|data|var\/lib)/, folder);
  const env = Object.fromEntries(Object.entries(variables).map(([k, text]) => [k, local(text)]));
  const process = new MayflyProcess(args.map(local), { env });
  await using stack = new AsyncDisposableStack();
  const server = stack.use(
    new RunningServer(process, Number(env.MAYFLY_PORT), Number(env.MAYFLY_HTTP_PORT)),
  );
  await server.untilLogged(/ready: /);
  return Object.assign(stack.move(), { output: server.output().stderr });
};

const WITH_BOTH = { ...CONTAINER_LAUNCHES, "mayfly.service": serviceLaunch };
for (const [name, launch] of Object.entries(WITH_BOTH)) {
  Deno.test(`the settings of ${name} provide the proxy and the disk cache`, () =>
    assertServes(startLocally, launch(), "proxy", "disk"));
}

Deno.test(
  "the settings of a Kubernetes cluster provide the proxy, and ignore the disk cache",
  needs("nats-server"),
  () => assertServes(startLocally, kubernetes("cluster", "proxy", "disk-cache"), "proxy"),
);

Deno.test("the settings of proxy-replicas.yaml provide the proxy", () =>
  assertServes(startLocally, kubernetes("proxy-replicas"), "proxy"));

Deno.test("the deployments need neither a model server nor the proxy's password", async () => {
  await assertServes(startLocally, compose({}, "compose.yaml"));
  await assertServes(startLocally, systemd({}, "mayfly.service"));
  await assertServes(startLocally, kubernetes("stateful"));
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

Deno.test("the Kubernetes volumes hold the disk cache's file and the tables", () => {
  const [{ data }, cache, stateful] = manifestsOf("disk-cache", "cache", "stateful");
  const bytes = (text: string) => parseMemorySize(text)!, fileBytes = bytes(data.MAYFLY_DISK_CACHE);
  const tableBytes = (manifest: typeof cache): number =>
    bytes(
      podOf([manifest]).containers[0].env
        .find(({ name }: { name: string }) => name === "MAYFLY_TABLE_DISK_LIMIT").value,
    );
  assert.ok(fileBytes + tableBytes(cache) < bytes(podOf([cache]).volumes[0].emptyDir.sizeLimit));
  // The WAL and snapshots take three snapshots. With shared names, each is up to four times maxmemory,
  // which is at most half of the limit.
  const walBytes = 6 * bytes(podOf([stateful]).containers[0].resources.limits.memory);
  const { storage } = stateful.spec.volumeClaimTemplates[0].spec.resources.requests;
  assert.ok(fileBytes + walBytes + tableBytes(stateful) < bytes(storage));
});

Deno.test("the volume of a cluster's node holds its tables and a temporary snapshot", () => {
  const [nodes] = manifestsOf("cluster").filter(({ kind }) => kind === "StatefulSet");
  const { env, resources } = podOf([nodes]).containers[0];
  const limit = env.find(({ name }: { name: string }) => name === "MAYFLY_TABLE_DISK_LIMIT").value;
  const { storage } = nodes.spec.volumeClaimTemplates[0].spec.resources.requests;
  const neededBytes = parseMemorySize(limit)! + 4 * parseMemorySize(resources.limits.memory)!;
  assert.ok(neededBytes < parseMemorySize(storage)!);
});
