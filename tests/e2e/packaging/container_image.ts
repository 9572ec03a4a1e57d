// The image of the real Dockerfile, built and run by buildah without a registry or a Docker engine.
//
// Its two base images are local stand-ins: the root from debootstrap, and the same root with this
// machine's Node. The build uses this machine's package caches.
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { findProgram } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { CACHE_FOLDER, debianRoot, lockCache } from "./debian_root.ts";
import { DOCKERFILE, type Variables } from "./deploy_templates.ts";
import { outputOf, run, withMounts } from "./program_run.ts";

/** The part of an image's Docker configuration that tests use. */
export interface ImageConfig {
  readonly User: string;
  readonly Env: string[];
  readonly Entrypoint: string[];
  readonly Cmd: string[];
  readonly Healthcheck: { readonly Test: string[] };
  readonly ExposedPorts: object;
  readonly Volumes: object;
  readonly WorkingDir: string;
  readonly StopSignal: string;
}

const BUILDAH = [
  ...["buildah", "--storage-driver", "vfs"],
  ...["--root", `${CACHE_FOLDER}/containers`, "--runroot", `${CACHE_FOLDER}/run`],
];
const CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt";
/** buildah mounts these files, and cannot create them on a read-only root. */
const MOUNTED_FILES = ["etc/hosts", "etc/hostname", "etc/resolv.conf"];

async function buildah(...args: string[]): Promise<string> {
  return (await outputOf([...BUILDAH, ...args])).trim();
}

export class ContainerImage implements AsyncDisposable {
  /** The `/dev/shm` of all commands, which a container's server and health checks share too. */
  readonly #sharedMemory = new DataDirectory();

  private constructor(
    readonly config: ImageConfig,
    /** The path of the image's files on this machine. */
    readonly root: string,
    private readonly name: string,
  ) {
    Deno.chmodSync(this.#sharedMemory.path, 0o1777);
  }

  static async build(buildArguments: Variables): Promise<ContainerImage> {
    await createBaseImages();
    const name = `mayfly-${crypto.randomUUID()}`;
    const npmCache = (await outputOf(["npm", "config", "get", "cache"])).trim();
    const { denoDir } = JSON.parse(await outputOf([Deno.execPath(), "info", "--json"]));
    Deno.mkdirSync(npmCache, { recursive: true });
    await buildah(
      // The default format has no health check.
      ...["bud", "--format", "docker", "--isolation", "chroot", "--pull-never"],
      ...["--volume", `${npmCache}:/root/.npm`, "--volume", `${denoDir}:/root/.cache/deno`],
      ...Object.entries(buildArguments).flatMap((pair) => ["--build-arg", pair.join("=")]),
      ...["--tag", name, ROOT],
    );
    const { config } = JSON.parse(await buildah("inspect", "--type", "image", name)).Docker;
    await buildah("from", "--pull-never", "--name", name, name);
    // buildah would mount a folder of its own over the test's volume.
    await buildah("config", "--volume", "/data-", name);
    const root = await buildah("mount", name);
    for (const path of MOUNTED_FILES) {
      Deno.writeTextFileSync(`${root}/${path}`, "", { append: true });
    }
    return new ContainerImage(config, root, name);
  }

  /**
   * Returns a command that runs `words` as the image's user, on a read-only root and this machine's
   * network. `volumes` maps the container's paths to this machine's.
   */
  command(words: readonly string[], env: Variables = {}, volumes: Variables = {}): string[] {
    return withMounts([
      ["--bind", "-o", "ro", this.root, this.root],
      // buildah creates and removes mount points here. The image's user cannot write to it.
      ["-t", "tmpfs", "-o", "mode=755", "run", `${this.root}/run`],
      ["--bind", "-o", "noexec", this.#sharedMemory.path, "/dev/shm"],
    ], [
      ...[...BUILDAH, "run", "--isolation", "chroot", "--cap-drop", "all"],
      ...Object.entries(env).flatMap((pair) => ["--env", pair.join("=")]),
      ...Object.entries(volumes).flatMap(([path, source]) => ["--volume", `${source}:${path}`]),
      ...["--", this.name, ...words],
    ]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#sharedMemory[Symbol.dispose]();
    await buildah("rm", this.name);
    await buildah("rmi", this.name);
  }
}

async function createBaseImages(): Promise<void> {
  const [nodeImage, debianImage] = DOCKERFILE.match(/(?<=^FROM )\S+/gm)!;
  const root = await debianRoot();
  using _lock = await lockCache();
  // The Node image is committed last, so it stands for both.
  if ((await run([...BUILDAH, "inspect", "--type", "image", nodeImage])).code === 0) return;
  const container = await buildah("from", "scratch");
  await buildah("add", container, root, "/");
  await buildah(
    "config",
    "--env",
    "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    container,
  );
  await buildah("commit", container, debianImage);
  await addNode(container);
  await buildah("commit", "--rm", container, nodeImage);
}

/** Installs this machine's Node and npm, with its registry and certificates. */
async function addNode(container: string): Promise<void> {
  const node = (await outputOf(["node", "--print", "process.execPath"])).trim();
  const npm = dirname(dirname(Deno.realPathSync(findProgram("npm")!)));
  await buildah("add", container, node, "/usr/local/bin/node");
  await buildah("add", container, npm, "/usr/local/lib/node_modules/npm");
  const root = await buildah("mount", container);
  Deno.symlinkSync("../lib/node_modules/npm/bin/npm-cli.js", `${root}/usr/local/bin/npm`);
  const registry = (await outputOf(["npm", "config", "get", "registry"])).trim();
  const variables = [`NPM_CONFIG_REGISTRY=${registry}`, "NPM_CONFIG_PREFER_OFFLINE=true"];
  if (existsSync(CERTIFICATES)) {
    await buildah("add", container, CERTIFICATES, CERTIFICATES);
    variables.push(`NODE_EXTRA_CA_CERTS=${CERTIFICATES}`, `DENO_CERT=${CERTIFICATES}`);
  }
  await buildah("config", ...variables.flatMap((each) => ["--env", each]), container);
}
