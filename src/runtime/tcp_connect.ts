// Connects to whichever address of a host answers.
//
// Before Deno 2.9, `Deno.connect()` tries only the first address of a name, such as ::1 of localhost.
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { closeQuietly } from "./quiet_close.ts";

/** The head start of each address, as in RFC 8305. */
const ATTEMPT_DELAY_MS = 250;
const TRIES_ONE_ADDRESS: boolean = /^2\.[0-8]\./.test(Deno.version.deno);

export async function connectTcp(
  hostname: string,
  port: number,
  signal: AbortSignal,
): Promise<Deno.TcpConn> {
  if (!TRIES_ONE_ADDRESS || isIP(hostname) !== 0) return connectToOne(hostname, port, signal);
  // If the lookup fails, `Deno.connect()` reports why.
  const found = await lookup(hostname, { all: true }).catch(() => [{ address: hostname }]);
  return connectToAny(found.map(({ address }) => address), port, signal);
}

/** Starts the next attempt when one fails or is slow. Rejects with the error of the last address. */
export async function connectToAny(
  addresses: readonly string[],
  port: number,
  signal: AbortSignal,
): Promise<Deno.TcpConn> {
  const losers = new AbortController();
  const ending = AbortSignal.any([signal, losers.signal]);
  const attempts: Promise<Deno.TcpConn>[] = [];
  let winner: Deno.TcpConn | undefined;
  try {
    for (const hostname of addresses) {
      const attempt = connectToOne(hostname, port, ending);
      const delay = Promise.withResolvers<undefined>();
      const timer = setTimeout(() => delay.resolve(undefined), ATTEMPT_DELAY_MS);
      attempts.push(attempt);
      attempt.catch(() => delay.resolve(undefined));
      winner = await Promise.any([...attempts, delay.promise]);
      clearTimeout(timer);
      if (winner !== undefined) return winner;
    }
    winner = await Promise.any(attempts).catch(() => attempts.at(-1)!);
    return winner;
  } finally {
    losers.abort();
    for (const attempt of attempts) {
      attempt.then((conn) => conn === winner || closeQuietly(conn), () => {});
    }
  }
}

/**
 * `Deno.connect()` checks its signal once more after it has connected, and then throws without
 * closing the socket. So that check is made here instead.
 */
async function connectToOne(
  hostname: string,
  port: number,
  signal: AbortSignal,
): Promise<Deno.TcpConn> {
  signal.throwIfAborted();
  const unchecked = Object.assign(AbortSignal.any([signal]), { throwIfAborted(): void {} });
  try {
    const conn = await Deno.connect({ hostname, port, signal: unchecked });
    if (signal.aborted) conn.close();
    return conn;
  } finally {
    signal.throwIfAborted();
  }
}
