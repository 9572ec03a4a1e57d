// Validation of the systemd unit, the manifests in `deploy/` and the CI workflows.
import assert from "node:assert/strict";
import { Deployment } from "kubernetes-models/apps/v1/Deployment";
import { StatefulSet } from "kubernetes-models/apps/v1/StatefulSet";
import { NetworkPolicy } from "kubernetes-models/networking.k8s.io/v1/NetworkPolicy";
import { PodDisruptionBudget } from "kubernetes-models/policy/v1/PodDisruptionBudget";
import { ConfigMap } from "kubernetes-models/v1/ConfigMap";
import { Service } from "kubernetes-models/v1/Service";
import { parse, parseAllDocuments } from "yaml";
import { NODE_VERSION_TESTED } from "../../../src/runtime/node/node_version.ts";
import { TESTED_VERSION } from "../../../src/runtime/deno_version.ts";
import { environmentName, FLAG_NAMES } from "../../../src/config/flags.ts";
import { SMOKE_VARIABLES } from "../../../tools/build/smoke_check.ts";
import { findProgram, needs, needsAll, needsPlatform, needsUnix } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { kubernetes, manifestsOf, podOf } from "./deploy_templates.ts";
import { outputOf } from "./program_run.ts";

const read = (path: string) => Deno.readTextFileSync(`${ROOT}${path}`);
// deno-lint-ignore no-explicit-any
type Manifest = any;
const MODELS: Record<string, new (data: Manifest) => { validate(): void }> = {
  ConfigMap,
  Deployment,
  NetworkPolicy,
  PodDisruptionBudget,
  Service,
  StatefulSet,
};
const VARIABLES = new Set(FLAG_NAMES.map(environmentName));

Deno.test("a NetworkPolicy admits another namespace only after its comment is removed", () => {
  for (const name of ["common", "cluster", "proxy-replicas"]) {
    const text = read(`deploy/kubernetes/${name}.yaml`);
    const namespaces = [text, text.replace("# - namespace", "- namespace")].map((variant) => {
      const policy = parseAllDocuments(variant).map((document) => document.toJS())
        .find(({ kind }) => kind === "NetworkPolicy");
      new NetworkPolicy(policy).validate();
      return policy.spec.ingress[0].from.filter((peer: Manifest) => peer.namespaceSelector);
    });
    const matchLabels = { "kubernetes.io/metadata.name": "monitoring" };
    assert.deepEqual(namespaces, [[], [{ namespaceSelector: { matchLabels } }]]);
  }
});

Deno.test("the scrape job keeps the HTTP port of each mayfly pod, and no other", () => {
  const [job] = parse(read("deploy/monitoring/kubernetes_scrape.yaml")).scrape_configs;
  const kept = RegExp(`^(?:${job.relabel_configs[0].regex})$`);
  for (const file of ["cache", "stateful", "cluster", "proxy-replicas", "nats"]) {
    const { metadata, spec } = manifestsOf(file).find((it) => it.spec?.template).spec.template;
    const ports = spec.containers[0].ports
      .filter(({ name }: Manifest) =>
        kept.test(`${metadata.labels["app.kubernetes.io/name"]};${name}`)
      )
      .map(({ containerPort }: Manifest) => containerPort);
    assert.deepEqual(ports, file === "nats" ? [] : [7171], file);
  }
});

Deno.test("each Kubernetes manifest has the shape of its kind, and names variables that exist", () => {
  const manifests = ["cache", "common", "stateful", "proxy", "disk-cache"]
    .flatMap((name) => parseAllDocuments(read(`deploy/kubernetes/${name}.yaml`)))
    .map((document) => document.toJS() as Manifest);
  for (const manifest of manifests) {
    new MODELS[manifest.kind](manifest).validate();
    const label = { "app.kubernetes.io/name": "mayfly" }, { spec } = manifest;
    if (manifest.kind === "ConfigMap") {
      for (const name of Object.keys(manifest.data)) assert.ok(VARIABLES.has(name), name);
      continue;
    }
    if (manifest.kind === "Service") {
      assert.deepEqual(spec.selector, label);
      continue;
    }
    assert.deepEqual((spec.selector ?? spec.podSelector).matchLabels, label);
    if (spec.template === undefined) continue;
    assert.deepEqual(spec.template.metadata.labels, label);
    const [{ env, ports, volumeMounts }] = spec.template.spec.containers;
    for (const { name } of env) assert.ok(VARIABLES.has(name), name);
    assert.deepEqual(ports.map((port: Manifest) => port.containerPort), [6379, 7171, 7272]);
    const volumes = [...spec.template.spec.volumes ?? [], ...spec.volumeClaimTemplates ?? []];
    assert.deepEqual(volumeMounts.map((mount: Manifest) => mount.name), [
      volumes[0].name ?? volumes[0].metadata.name,
    ]);
  }
  assert.equal(manifests.length, 8);
});

Deno.test("the Kubernetes manifests of a cluster are valid, and the nodes find NATS", () => {
  const manifests = ["nats", "cluster"]
    .flatMap((name) => parseAllDocuments(read(`deploy/kubernetes/${name}.yaml`)))
    .map((document) => document.toJS() as Manifest);
  for (const manifest of manifests) new MODELS[manifest.kind](manifest).validate();
  const ofKind = (kind: string) => manifests.filter((manifest) => manifest.kind === kind);
  const [nats, ...groups] = ofKind("StatefulSet"), [{ data }] = ofKind("ConfigMap");
  for (const { spec } of [nats, ...groups]) {
    const service = ofKind("Service").find(({ metadata }) => metadata.name === spec.serviceName);
    assert.equal(service.spec.clusterIP, "None");
    assert.deepEqual(
      { ...spec.template.metadata.labels, ...service.spec.selector },
      spec.template.metadata.labels,
    );
  }
  const hosts = [0, 1, 2].map((i) => `${nats.metadata.name}-${i}.${nats.spec.serviceName}`);
  assert.match(data["nats.conf"], /sync_interval: always/);
  for (const host of hosts) assert.ok(data["nats.conf"].includes(`${host}:6222`), host);
  for (const { spec } of groups) {
    const env = new Map<string, string>(
      spec.template.spec.containers[0].env.map(({ name, value }: Manifest) => [name, value]),
    );
    for (const name of env.keys()) {
      assert.ok(VARIABLES.has(name) || !name.startsWith("MAYFLY"), name);
    }
    const urls = env.get("MAYFLY_CLUSTER")!.replaceAll("$(NATS_PASSWORD)", "x").split(",");
    assert.deepEqual(urls.map((url) => new URL(url).hostname), hosts);
    assert.equal(
      env.get("MAYFLY_CLUSTER_ANNOUNCE"),
      `$(POD_NAME).${spec.serviceName}.$(POD_NAMESPACE).svc:6379`,
    );
  }
});

Deno.test("the proxy's replicas roll without a gap, and no other Service selects them", () => {
  const manifests = manifestsOf("proxy-replicas");
  for (const manifest of manifests) new MODELS[manifest.kind](manifest).validate();
  const [deployment, service, budget, policy] = manifests.map(({ spec }) => spec);
  const { labels } = deployment.template.metadata;
  for (const { matchLabels } of [deployment.selector, budget.selector, policy.podSelector]) {
    assert.deepEqual(matchLabels, labels);
  }
  for (const { kind, spec } of manifestsOf("common", "cluster")) {
    if (kind === "Service") assert.notDeepEqual({ ...labels, ...spec.selector }, labels);
  }
  assert.deepEqual(service.selector, labels);
  assert.deepEqual(service.ports, [{ name: "proxy", port: 7272, targetPort: "proxy" }]);
  assert.ok(deployment.replicas > budget.maxUnavailable);
  assert.equal(deployment.strategy.rollingUpdate.maxUnavailable, 0);
  const { terminationGracePeriodSeconds, containers: [container] } = podOf(manifests);
  assert.deepEqual(container.readinessProbe.httpGet, { path: "/readyz/proxy", port: "http" });
  const drainS = parseInt(kubernetes("proxy-replicas").env.MAYFLY_PROXY_DRAIN_TIME);
  const hookS = Number(container.lifecycle.preStop.exec.command[1]);
  assert.ok(terminationGracePeriodSeconds > hookS + drainS);
});

Deno.test("compose.yaml names variables, secrets and volumes that exist", () => {
  const { services: { mayfly }, secrets, volumes } = parse(read("deploy/compose.yaml"));
  for (const name of Object.keys(mayfly.environment)) assert.ok(VARIABLES.has(name), name);
  assert.deepEqual(Object.keys(secrets), mayfly.secrets);
  assert.deepEqual(mayfly.volumes, Object.keys(volumes).map((name) => `${name}:/data`));
});

Deno.test("cluster.yaml has three groups of two nodes that peers and clients can reach", () => {
  const { services, volumes, configs } = parse(read("deploy/cluster.yaml"), { merge: true });
  const nodes = Object.entries<Manifest>(services).filter(([name]) => name.startsWith("node-"));
  const ports = nodes.map((_, i) => 7001 + i);
  assert.deepEqual(nodes.map(([, { environment }]) => environment.MAYFLY_CLUSTER_GROUP), [
    1,
    1,
    2,
    2,
    3,
    3,
  ]);
  assert.deepEqual(nodes.map(([, { environment }]) => environment.MAYFLY_PORT), ports);
  // Without a password or protected mode, a web page could use an HTTP port.
  for (const [, { environment }] of nodes) assert.equal(environment.MAYFLY_HTTP_PORT, "off");
  assert.deepEqual(services.network.ports, ["127.0.0.1:7001-7006:7001-7006"]);
  const servers = ["nats-1", "nats-2", "nats-3"].map((name) => services[name]);
  const urls = servers.map(({ environment }) => `nats://127.0.0.1:${environment.PORT}`).join();
  for (const [, { environment, network_mode }] of nodes) {
    for (const name of Object.keys(environment)) assert.ok(VARIABLES.has(name), name);
    assert.equal(environment.MAYFLY_CLUSTER, urls);
    assert.equal(environment.MAYFLY_CLUSTER_ANNOUNCE, `127.0.0.1:${environment.MAYFLY_PORT}`);
    assert.equal(network_mode, "service:network");
    assert.match(environment.MAYFLY_TABLE_DISK_LIMIT, /gb/);
  }
  assert.deepEqual(
    [...servers, ...nodes.map(([, node]) => node)].flatMap(({ volumes }) => volumes),
    [
      ...Object.keys(volumes).map((name) => `${name}:/data`),
    ],
  );
  for (const { environment } of servers) {
    assert.ok(configs.nats.content.includes(`nats://127.0.0.1:${environment.ROUTES_PORT}`));
  }
  const waited = Object.keys(services["share-out"].depends_on);
  assert.deepEqual(waited, nodes.map(([name]) => name));
});

Deno.test({
  name: "nats-server accepts the configuration of cluster.yaml",
  ...needs("nats-server"),
  async fn() {
    const { services, configs } = parse(read("deploy/cluster.yaml"), { merge: true });
    const path = await Deno.makeTempFile({ suffix: ".conf" });
    try {
      // Compose makes one dollar sign of two. Some systems have a server that is too old for the interval.
      const text = configs.nats.content.replaceAll("$$", "$");
      assert.ok(text.includes(", sync_interval: always"));
      await Deno.writeTextFile(path, text.replace(", sync_interval: always", ""));
      const env = Object.fromEntries(
        Object.entries(services["nats-1"].environment).map(([name, value]) => [name, `${value}`]),
      );
      const { success, stderr } = await new Deno.Command("nats-server", {
        args: ["-t", "--config", path],
        env,
      }).output();
      assert.ok(success, new TextDecoder().decode(stderr));
    } finally {
      await Deno.remove(path);
    }
  },
});

Deno.test("the systemd unit finds its password with systemd 247, which lacks the specifier %d", () => {
  const unit = read("deploy/mayfly.service");
  assert.doesNotMatch(unit, /%d/);
  assert.match(unit, /^ExecStart=.* --requirepass-file \$\{CREDENTIALS_DIRECTORY\}\/password$/m);
  assert.match(unit, /^LoadCredential=password:/m);
});

Deno.test({
  name: "systemd accepts the unit with the proxy's drop-in",
  ...needs("systemd-analyze"),
  async fn() {
    const folder = await Deno.makeTempDir({ prefix: "mayfly-unit-" });
    try {
      // The program has to be there.
      const text = (name: string) =>
        read(`deploy/${name}`).replace("/usr/local/bin/mayfly", "/bin/true");
      await Deno.writeTextFile(`${folder}/mayfly.service`, text("mayfly.service"));
      await Deno.mkdir(`${folder}/mayfly.service.d`);
      await Deno.writeTextFile(`${folder}/mayfly.service.d/proxy.conf`, text("mayfly.proxy.conf"));
      const args = ["verify", "--man=no", `${folder}/mayfly.service`];
      const { success, stderr } = await new Deno.Command("systemd-analyze", { args }).output();
      const errors = new TextDecoder().decode(stderr);
      assert.ok(success && !errors.includes("mayfly.service"), errors);
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
});

Deno.test("workflows pin the tested runtime, and run only tasks that exist", () => {
  for (const { name } of Deno.readDirSync(`${ROOT}.github/workflows`)) {
    const text = read(`.github/workflows/${name}`), { jobs, permissions } = parse(text);
    assert.deepEqual(permissions, { contents: "read" }, name);
    for (const [, version] of text.matchAll(/deno@([\d.]+)/g)) {
      assert.equal(version, TESTED_VERSION, name);
    }
    const { tasks } = JSON.parse(read("deno.json"));
    for (const [, task] of text.matchAll(/ task ([a-z:]+)/g)) assert.ok(task in tasks, task);
    for (const [path] of text.matchAll(/(?:deploy\/[a-z/]+\.yaml|tools\/\w+\.ts|\.ci\/run)\b/g)) {
      assert.ok(Deno.statSync(`${ROOT}${path}`).isFile, path);
    }
    for (const [job, { steps }] of Object.entries<Manifest>(jobs)) {
      for (const { uses = "a@v1" } of steps ?? []) {
        assert.match(uses, /@(?:v\d[\d.]*|[\da-f]{40})$/, `${name}, ${job}`);
      }
    }
  }
});

Deno.test("the nightly tests cover both runtimes, and the Deno that a release contains", () => {
  const nightly = parse(read(".github/workflows/everything.yaml")).jobs;
  assert.deepEqual(nightly.tests.strategy.matrix.runtime, ["deno", "node"]);
  assert.equal(nightly.tests.steps.at(-1).env.MAYFLY_RUNTIME, "${{ matrix.runtime }}");
  const { executables } = parse(read(".github/workflows/release.yaml")).jobs;
  for (const job of [nightly["release-deno"], executables]) {
    const steps = JSON.stringify(job.steps);
    assert.match(
      steps,
      /pip install --require-hashes --requirement tools\/build\/release_deno.txt/,
    );
    assert.doesNotMatch(steps, /npx/);
  }
});

Deno.test("a release waits for the tested major version of Node.js, and not for the latest", () => {
  const { tests } = parse(read(".github/workflows/everything.yaml")).jobs;
  const nodeVersionOf = ({ steps }: Manifest): string =>
    String(steps.find((step: Manifest) => step.with?.["node-version"]).with["node-version"]);
  assert.equal(nodeVersionOf(tests), NODE_VERSION_TESTED.split(".")[0]);
  assert.match(JSON.stringify(tests.steps), /"check-latest":true/);
  assert.equal(tests["continue-on-error"], undefined);
  const latest = parse(read(".github/workflows/latest-node.yaml")).jobs.tests;
  assert.equal(nodeVersionOf(latest), "latest");
  assert.equal(latest["continue-on-error"], undefined);
  assert.equal(latest.steps.at(-1).env.MAYFLY_RUNTIME, "node");
  assert.doesNotMatch(read(".github/workflows/release.yaml"), /latest-node/);
});

Deno.test("the image's workflow passes the smoke check's variables to each container", () => {
  const { steps } = parse(read(".github/workflows/image.yaml")).jobs.image;
  const checks: string[] = steps.map(({ run = "" }: Manifest) => run)
    .filter((run: string) => run.includes("smoke_check.ts"));
  assert.equal(checks.length, 2);
  for (const check of checks) {
    const names = Array.from(check.matchAll(/--env (\S+)/g), ([, name]) => name);
    assert.deepEqual(names.toSorted(), SMOKE_VARIABLES.toSorted());
  }
});

Deno.test("Compose restarts every service after a reboot, except the one that runs once", () => {
  for (const file of ["compose", "cluster"]) {
    const { services } = parse(read(`deploy/${file}.yaml`), { merge: true });
    for (const [name, { restart }] of Object.entries<Manifest>(services)) {
      assert.equal(restart, name === "share-out" ? "on-failure" : "unless-stopped", name);
    }
  }
});

Deno.test("a release pushes the image that passed the smoke check, with no other permission", () => {
  const { image, registry, release } = parse(read(".github/workflows/release.yaml")).jobs;
  assert.deepEqual(image, { uses: "./.github/workflows/image.yaml", with: { upload: true } });
  assert.deepEqual(
    read(image.uses).match(/docker build|smoke_check|docker save|upload-artifact/g),
    [
      "docker build",
      "smoke_check",
      "docker build",
      "smoke_check",
      "docker save",
      "upload-artifact",
    ],
  );
  assert.deepEqual(registry.needs, ["tests", "executables", "image"]);
  assert.deepEqual(registry.permissions, { packages: "write" });
  assert.deepEqual(
    JSON.stringify(registry.steps).match(/checkout|docker (?:build|load|push)/g),
    ["docker load", "docker push"],
  );
  assert.equal(release.steps[1].with.pattern, "mayfly-*", "the image is not an executable");
});

Deno.test(
  "a release marks a prerelease as one, on GitHub and on npm",
  needsAll(needsUnix("a shell"), needs("bash")),
  async () => {
    const { release, npm } = parse(read(".github/workflows/release.yaml")).jobs;
    const stubs = 'gh() { echo "gh $*"; }; npm() { echo "npm $*"; }; sha256sum() { :; }';
    const script = [stubs, release.steps.at(-1).run, npm.steps.at(-1).run].join("\n");
    using folder = new DataDirectory();
    Deno.mkdirSync(`${folder.path}/executables`);
    const callsFor = (tag: string) =>
      outputOf(["bash", "-ec", script], { cwd: folder.path, env: { GITHUB_REF_NAME: tag } });
    assert.match(
      await callsFor("v1.0.0-rc.1"),
      /^gh release create .* --prerelease .*^npm publish .* --tag next$/ms,
    );
    const stable = await callsFor("v1.0.0");
    assert.match(stable, /^gh release create v1.0.0 .*^npm publish .* --tag latest$/ms);
    assert.doesNotMatch(stable, /--prerelease/);
  },
);

Deno.test("a release publishes to npm as a trusted publisher, without a token", () => {
  const { npm } = parse(read(".github/workflows/release.yaml")).jobs;
  assert.equal(npm.permissions["id-token"], "write");
  assert.ok(npm.steps[1].with["node-version"] >= 24, "earlier versions lack npm 11.5.1");
  assert.doesNotMatch(JSON.stringify(npm), /secrets\.|_authToken/);
});

const actionlint = needsPlatform(findProgram("actionlint") !== null, "actionlint (not in Debian)");

Deno.test("actionlint finds nothing in the workflows", actionlint, async () => {
  const { success, stdout } = await new Deno.Command("actionlint", { cwd: ROOT }).output();
  assert.ok(success, new TextDecoder().decode(stdout));
});
