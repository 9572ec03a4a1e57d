// Opens a TCP connection, which a signal can abort without leaking its socket.

/**
 * `Deno.connect()` checks its signal once more after it has connected, and then throws without
 * closing the socket. So that check is made here instead.
 */
export async function connectTcp(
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
