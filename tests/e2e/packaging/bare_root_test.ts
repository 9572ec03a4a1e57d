// suite: long
// The self-extracting file in a minimal, read-only Debian without Node or Deno, as an unprivileged
// user without a home.
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { writeSelfExtractingFile } from "../../../tools/build/self_extracting_file.ts";
import { needs, needsAll, needsNamespaces } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { debianRoot } from "./debian_root.ts";
import { read, serviceLaunch } from "./deploy_templates.ts";
import { PackagedServer } from "./packaged_server.ts";
import { outputOf, withMounts } from "./program_run.ts";
import { assertServes, type Starter } from "./template_check.ts";

/** In the range of systemd's dynamic users. */
const UID = 61234;
const NEEDS = needsAll(needsNamespaces(), needs("debootstrap"), needs("busybox"));

Deno.test("the self-extracting file runs in a bare Debian root", NEEDS, async (t) => {
  const root = await debianRoot();
  using folder = new DataDirectory();
  const create = (path: string, uid = 0): string => {
    Deno.mkdirSync(`${folder.path}/${path}`, { recursive: true });
    Deno.chownSync(`${folder.path}/${path}`, uid, uid);
    return `${folder.path}/${path}`;
  };
  const bin = create("bin");
  await writeSelfExtractingFile(`${bin}/mayfly`);
  const inRoot = (mounts: string[][], command: string[]): string[] =>
    withMounts(
      [
        ["--bind", "-o", "ro", root, root],
        ["--bind", "-o", "ro", bin, `${root}/usr/local/bin`],
        ["--rbind", "/dev", `${root}/dev`],
        ["-t", "proc", "proc", `${root}/proc`],
        ...mounts,
      ],
      ["chroot", `--userspec=${UID}:${UID}`, root, ...command],
    );

  await t.step("it passes the smoke check without a network", async () => {
    const tmp = create("tmp", UID);
    const serve = inRoot(
      [["--bind", tmp, `${root}/tmp`]],
      [...["env", "--chdir=/tmp", "--unset=HOME", "PATH=/usr/local/bin:/usr/bin:/bin"], ...[
        "mayfly",
        "serve",
      ]],
    );
    const output = await outputOf([
      ...["unshare", "--net", "sh", "-ec", 'busybox ip link set lo up; exec "$@"', "sh"],
      ...[Deno.execPath(), "run", "-A", "tests/release/smoke_check.ts", ...serve],
    ], { cwd: ROOT, env: { TMPDIR: "/tmp", MAYFLY_WORKERS: "2" } });
    assert.match(output, /The proxy and the disk cache served hits/);
    assert.equal(readdirSync(`${tmp}/mayfly-${UID}`).length, 1);
  });

  await t.step("it starts with the command, variables and folders of mayfly.service", async () => {
    const unit = read("deploy/mayfly.service");
    const setting = (key: string): string => RegExp(`^${key}=(\\S+)`, "m").exec(unit)![1];
    const state = create(`var/lib/${setting("StateDirectory")}`, UID);
    const cache = create(`var/cache/${setting("CacheDirectory")}`, UID);
    const executable = setting("ExecPaths");
    create("run/secrets");
    const start: Starter = (args, env, secretsFolder) =>
      PackagedServer.start(inRoot([
        // As in systemd 257, programs run from the unit's folders only if ExecPaths allows it.
        ["--bind", "-o", "noexec", `${folder.path}/var`, `${root}/var`],
        ["--bind", folder.path + executable, root + executable],
        ["--bind", `${folder.path}/run`, `${root}/run`],
        ["--bind", secretsFolder, `${root}/run/secrets`],
      ], [
        ...["env", "--ignore-environment", `--chdir=${setting("WorkingDirectory")}`],
        ...Object.entries(env).map((pair) => pair.join("=")),
        ...[setting("ExecStart"), ...args],
      ]));
    await assertServes(start, serviceLaunch(), "proxy", "disk");
    assert.ok(readdirSync(state).some((name) => name.startsWith("wal-")), `${readdirSync(state)}`);
    assert.ok(existsSync(`${cache}/${readdirSync(cache)[0]}/bin/mayfly`));
  });
});
