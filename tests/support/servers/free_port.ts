// Ports for the servers of tests, chosen before they listen. Files of tests run side by side, and two mayflies on one port would
// share its clients.

import { tmpdir } from "node:os";

/** One per user, because another user's folder would not be writable. */
const CLAIMS_FOLDER = `${tmpdir()}/mayfly_test_ports_${Deno.uid() ?? 0}`;
/** Far longer than a server takes until it listens. */
const CLAIM_MS = 120_000;
/** Below those that the system gives away: until a server listens, any connection of a client could take its port. */
const PORTS = { first: 10_000, count: 20_000 };

/** A port of this machine on which nobody listens, and that no other test was given within two minutes. */
export function freePort(): number {
  return freePortBase(1);
}

/** The first of so many such ports in a row, for what takes a range of them. */
export function freePortBase(count: number): number {
  Deno.mkdirSync(CLAIMS_FOLDER, { recursive: true });
  for (;;) {
    const base = PORTS.first + Math.floor(Math.random() * PORTS.count);
    // The first try ends old claims, so the second one finds what is really free.
    if (claimRow(base, count) || claimRow(base, count)) return base;
  }
}

/** All of them or, if one is taken, none: what stays claimed without use would be missing to others. */
function claimRow(base: number, count: number): boolean {
  const claimed: string[] = [];
  for (let port = base; port < base + count; port++) {
    const path = `${CLAIMS_FOLDER}/${port}`;
    if (isFree(port) && claim(path)) claimed.push(path);
  }
  if (claimed.length === count) return true;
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

/** A folder can be made by one test alone. */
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
