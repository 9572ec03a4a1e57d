// Allocates ports for test servers. Test files run in parallel, and two mayflies on one port would
// share its clients.

import { tmpdir } from "node:os";

/** One per user, because another user's folder would not be writable. */
const CLAIMS_FOLDER = `${tmpdir()}/mayfly_test_ports_${Deno.uid() ?? 0}`;
/** Far longer than a server takes to start listening. */
const CLAIM_MS = 120_000;
/**
 * Above 10080, the highest port that `fetch()` and browsers refuse to connect to, and below the
 * ephemeral range, where any outgoing connection could take the port first.
 */
const PORTS = { first: 10_081, count: 20_000 };

/** Returns a free local port that no other test has claimed within two minutes. */
export function freePort(): number {
  return freePortBase(1);
}

/** Returns the first of `count` consecutive such ports. */
export function freePortBase(count: number): number {
  Deno.mkdirSync(CLAIMS_FOLDER, { recursive: true });
  for (;;) {
    const base = PORTS.first + Math.floor(Math.random() * PORTS.count);
    // The first attempt removes expired claims, so the second one finds what is really free.
    if (claimRow(base, count) || claimRow(base, count)) return base;
  }
}

/** Claims all the ports or none, so that a failed attempt does not block other tests. */
function claimRow(base: number, count: number): boolean {
  const claimed: string[] = [];
  for (let port = base; port < base + count; port++) {
    const path = `${CLAIMS_FOLDER}/${port}`;
    if (claim(path)) claimed.push(path);
  }
  // The check binds a port, so it must not touch one that another test's server is about to bind.
  if (claimed.length === count && claimed.every((_, i) => isFree(base + i))) return true;
  for (const path of claimed) Deno.removeSync(path);
  return false;
}

function isFree(port: number): boolean {
  try {
    Deno.listen({ hostname: "127.0.0.1", port }).close();
    return true;
  } catch {
    return false;
  }
}

/** Creating a directory is atomic, so only one test succeeds. */
function claim(path: string): boolean {
  try {
    Deno.mkdirSync(path);
    return true;
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) throw error;
  }
  try {
    const { mtime } = Deno.statSync(path);
    if (mtime === null || Date.now() - mtime.getTime() > CLAIM_MS) Deno.removeSync(path);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
  return false;
}
