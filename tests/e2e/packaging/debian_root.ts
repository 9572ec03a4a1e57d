// A minimal Debian from debootstrap, which is cached between test runs.
import { existsSync, rmSync } from "node:fs";
import { outputOf } from "./program_run.ts";

/** Holds the root and the base images. Delete it to renew them. */
export const CACHE_FOLDER = "/var/cache/mayfly-tests";
/** What Debian's slim image omits too. Each build copies the root several times. */
const UNUSED = [
  "usr/share/doc",
  "usr/share/locale",
  "usr/share/man",
  "var/cache/apt",
  "var/lib/apt",
];

/** Returns the root's path, and creates it on first use. Tests must not change it. */
export async function debianRoot(): Promise<string> {
  const root = `${CACHE_FOLDER}/bookworm`;
  using _lock = await lockCache();
  if (existsSync(root)) return root;
  const partial = `${root}.partial`;
  rmSync(partial, { recursive: true, force: true });
  // In its own namespace, an interrupted debootstrap leaves nothing mounted.
  await outputOf(["unshare", "--mount", "debootstrap", "--variant=minbase", "bookworm", partial]);
  for (const path of UNUSED) rmSync(`${partial}/${path}`, { recursive: true, force: true });
  Deno.renameSync(partial, root);
  return root;
}

/** Waits until no other test process fills the cache. */
export async function lockCache(): Promise<Disposable> {
  Deno.mkdirSync(CACHE_FOLDER, { recursive: true, mode: 0o700 });
  const file = Deno.openSync(`${CACHE_FOLDER}/lock`, { create: true, write: true });
  await file.lock(true);
  return file;
}
