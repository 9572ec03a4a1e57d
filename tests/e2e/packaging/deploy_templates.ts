// The arguments, variables and secrets with which each template in `deploy/` starts the server.
import assert from "node:assert/strict";
import { parse, parseAllDocuments } from "yaml";
import { ROOT } from "../../support/servers/serve_task.ts";

// deno-lint-ignore no-explicit-any
export type Manifest = any;
export type Variables = Record<string, string>;

export interface Launch {
  readonly args: readonly string[];
  readonly env: Variables;
  /** The names of the files in `/run/secrets`. */
  readonly secrets?: readonly string[];
}

export const SECRETS: Variables = { password: "for-redis", "proxy-password": "for/the+proxy=" };
/** What the user sets for Compose and systemd. */
const CHOSEN: Variables = { MAYFLY_PROXY: "http://model:8000", MAYFLY_DISK_CACHE: "16gb" };

export const read = (path: string) => Deno.readTextFileSync(`${ROOT}${path}`);
const variablesIn = (text: string): Variables =>
  Object.fromEntries([...text.matchAll(/(MAYFLY_\w+)=(\S+)/g)].map((match) => match.slice(1)));
export const manifestsOf = (...names: string[]): Manifest[] =>
  names.flatMap((name) => parseAllDocuments(read(`deploy/kubernetes/${name}.yaml`)))
    .map((document) => document.toJS());
export const podOf = (manifests: Manifest[]) =>
  manifests.find(({ spec }) => spec?.template).spec.template.spec;

export const DOCKERFILE = read("Dockerfile");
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

export function compose(shell: Variables, ...names: string[]): Launch {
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

export function systemd(environmentFile: Variables, ...names: string[]): Launch {
  const unit = names.map((name) => read(`deploy/${name}`)).join("");
  const all = (key: string) => unit.match(RegExp(`(?<=^${key}=).+`, "gm"))!;
  return {
    args: all("ExecStart").at(-1)!.replaceAll("${CREDENTIALS_DIRECTORY}", "/run/secrets")
      .split(" ").slice(1),
    env: { ...variablesIn(all("Environment").join(" ")), ...environmentFile },
    secrets: all("LoadCredential").map((each) => each.split(":")[0]),
  };
}

/** Resolves a pod's variables as the kubelet does. The proxy's secret comes with `proxy*.yaml`. */
export function kubernetes(...names: string[]): Launch {
  const manifests = manifestsOf(...names), [container] = podOf(manifests).containers;
  const env = { ...IMAGE.env };
  const secrets: Variables = { mayfly: SECRETS.password, "mayfly-nats": "unused" };
  if (names.some((name) => name.startsWith("proxy"))) {
    secrets["mayfly-proxy"] = SECRETS["proxy-password"];
  }
  for (const { configMapRef: { name, optional } } of container.envFrom ?? []) {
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

/** The templates that run the image, each with the proxy and the disk cache. */
export const CONTAINER_LAUNCHES: Readonly<Record<string, () => Launch>> = {
  "the Dockerfile": dockerRun,
  "compose.yaml": () => compose(CHOSEN, "compose.yaml", "compose.proxy.yaml"),
  "cache.yaml": () => kubernetes("cache", "proxy", "disk-cache"),
  "stateful.yaml": () => kubernetes("stateful", "proxy", "disk-cache"),
};

/** The systemd unit, with the proxy and the disk cache. */
export function serviceLaunch(): Launch {
  return systemd({ MAYFLY_DISK_CACHE: "16gb" }, "mayfly.service", "mayfly.proxy.conf");
}
