// A program that prints what Deno's functions for files and sockets do, in the folder of its argument.
const [folder] = Deno.args;
const HOST = { hostname: "127.0.0.1", port: 0 };
const encoder = new TextEncoder();

function text(bytes: Uint8Array, count: number | null): string | null {
  return count === null ? null : new TextDecoder().decode(bytes.subarray(0, count));
}

async function pair(): Promise<Deno.TcpConn[]> {
  const listener = Deno.listen(HOST);
  const client = await Deno.connect({ ...HOST, port: listener.addr.port });
  const server = await listener.accept();
  listener.close();
  return [client, server];
}

const CALLS: Record<string, () => unknown> = {
  "missing file": () => Deno.openSync(`${folder}/missing`),
  "existing file": () => Deno.openSync(folder, { write: true, createNew: true }),
  "directory as a file": () => Deno.readFileSync(folder),
  "sync of a device": () => Deno.openSync("/dev/null", { write: true }).syncDataSync(),
  "background sync of a device": () => Deno.openSync("/dev/null", { write: true }).syncData(),
  "full disk": () => Deno.openSync("/dev/full", { write: true }).writeSync(new Uint8Array(1)),
  "closed file"() {
    const file = Deno.openSync(folder);
    file.close();
    file.statSync();
  },
  async "seeks"() {
    const file = Deno.openSync(`${folder}/file`, { read: true, write: true, create: true });
    const bytes = new Uint8Array(16);
    file.writeSync(encoder.encode("abcdef"));
    file.seekSync(-4, Deno.SeekMode.Current);
    file.writeSync(encoder.encode("XY"));
    const rest = [text(bytes, file.readSync(bytes)), file.readSync(bytes)];
    const endOffset = file.seekSync(-1, Deno.SeekMode.End);
    const synced = file.syncData();
    file.close();
    await synced;
    return [rest, endOffset, Deno.readTextFileSync(`${folder}/file`)];
  },
  "byte order mark"() {
    Deno.writeTextFileSync(`${folder}/text`, "longer text");
    Deno.writeTextFileSync(`${folder}/text`, "\ufeffa");
    return Deno.readTextFileSync(`${folder}/text`).length;
  },
  "locks"() {
    const files = [0, 1].map(() => Deno.openSync(`${folder}/lock`, { write: true, create: true }));
    const before = files.map((file) => file.tryLockSync(true));
    files[0].unlockSync();
    return [before, files[1].tryLockSync(true)];
  },
  "directory that is not empty": () => Deno.removeSync(folder),
  "port in use": () => Deno.listen({ ...HOST, port: Deno.listen(HOST).addr.port }),
  "host name": () =>
    /^(?:127\.0\.0\.1|::1)$/.test(Deno.listen({ ...HOST, hostname: "localhost" }).addr.hostname),
  "abstract socket"() {
    Deno.listen({ transport: "unix", path: `\0${Deno.args[1]}` });
  },
  "refused connection"() {
    const listener = Deno.listen(HOST);
    listener.close();
    return Deno.connect({ ...HOST, port: listener.addr.port });
  },
  async "client that precedes the accept"() {
    const listener = Deno.listen(HOST);
    const client = await Deno.connect({ ...HOST, port: listener.addr.port });
    await pair();
    return (await listener.accept()).remoteAddr.port === client.localAddr.port;
  },
  async "closed listener"() {
    const listener = Deno.listen(HOST);
    listener.close();
    listener[Symbol.dispose]();
    return await listener.accept().catch(({ name }) => name);
  },
  async "response whose bytes are reused"() {
    const bytes = encoder.encode("abc");
    const { body } = new Response(bytes);
    bytes.fill(0);
    return [...(await body!.getReader().read()).value!];
  },
  "number for a C function's 64-bit parameter"() {
    const { symbols } = Deno.dlopen("libc.so.6", { labs: { parameters: ["i64"], result: "i64" } });
    return `${symbols.labs(-(2 ** 60) as unknown as bigint)}`;
  },
  async "half-closed connection"() {
    const [client, server] = await pair();
    const bytes = new Uint8Array(2);
    await client.write(encoder.encode("abc"));
    await client.closeWrite();
    const reads = [];
    for (let i = 0; i < 3; i++) reads.push(text(bytes, await server.read(bytes)));
    await server.write(encoder.encode("d"));
    return [reads, text(bytes, await client.read(bytes))];
  },
  async "writes wait for a reader that has paused"() {
    const [client, server] = await pair();
    const piece = new Uint8Array(2 ** 20);
    void server.read(new Uint8Array(1));
    for (let sent = 0; sent < 256 * piece.length;) {
      const paused = new Promise<null>((resolve) => setTimeout(resolve, 1000, null));
      const count = await Promise.race([client.write(piece), paused]);
      if (count === null) return true;
      sent += count;
    }
    return false;
  },
};

const results: Record<string, unknown> = {};
for (const [name, call] of Object.entries(CALLS)) {
  try {
    results[name] = await call() ?? null;
  } catch (error) {
    const { name: kind, code, message } = error as Error & { code?: string };
    // A TypeError from the adapter would be logged as a bug of the server.
    results[name] = { kind: kind.replace("TypeError", "Error"), code, text: message.split(":")[0] };
  }
}
const output = encoder.encode(JSON.stringify(results));
Deno.stdout.writeSync(output);
Deno.exit(0);
