// Overlapping attempts to connect to the addresses of one host, as in RFC 8305.

/** The head start of each address. */
const ATTEMPT_DELAY_MS = 250;

/**
 * Starts the next attempt when one fails or is slow, and lets the slow one go on. Calls `close` for
 * each connection but the first. Rejects with the error of the last address.
 */
export async function raceAddresses<Conn extends object>(
  addresses: readonly string[],
  signal: AbortSignal | undefined,
  connect: (address: string, signal: AbortSignal) => Promise<Conn>,
  close: (conn: Conn) => void,
): Promise<Conn> {
  const losers = new AbortController();
  const signals = signal === undefined ? [losers.signal] : [signal, losers.signal];
  const attempts: Promise<Conn>[] = [];
  let winner: Conn | undefined;
  try {
    for (const address of withAlternatingFamilies(addresses)) {
      const attempt = connect(address, AbortSignal.any(signals));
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
      attempt.then((conn) => conn === winner || close(conn), () => {});
    }
  }
}

/** With this order, a network that drops IPv6 or IPv4 costs only one head start. */
function withAlternatingFamilies(addresses: readonly string[]): string[] {
  const families = [...Map.groupBy(addresses, (address) => address.includes(":")).values()];
  return addresses.flatMap((_, rank) => families.flatMap((family) => family[rank] ?? []));
}
