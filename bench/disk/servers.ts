// Starts the servers of `bench:disk`, and keeps their files out of the page cache, which would
// otherwise hold all the data.
import fs from "node:fs";
import { LIBC_PATHS } from "../../src/runtime/libc.ts";
import { runtimeFlags } from "../../tools/build/runtime_flags.ts";
import { checkoutEntry } from "../../tools/build/server_entry.ts";
import { until } from "../../tests/support/polling.ts";
import type { Protocol } from "../peers/load/requests.ts";
import { startChild } from "../peers/servers/children.ts";
import { answers, freePort } from "../peers/servers/peers.ts";

export const MIB = 2 ** 20;
export const CACHE_MIB = 128, DISK_MIB = 2048;
/** Data that a server reads within this time may still come from the page cache. */
const PAGE_CACHE_MS = 200;
const POSIX_FADV_DONTNEED = 4;
const libc = Deno.dlopen(LIBC_PATHS.find((path) => fs.existsSync(path))!, {
  posix_fadvise: { parameters: ["i32", "i64", "i64", "i32"], result: "i32" },
}).symbols;

export interface Contender {
  readonly name: string;
  readonly program: string;
  readonly protocol: Protocol;
  args(port: number, directory: string): string[];
}

export interface Server extends AsyncDisposable {
  readonly port: number;
  readonly protocol: Protocol;
  readonly pid: number;
}

export function mayfly(flags = `--persistence off --disk-cache ${DISK_MIB}mb`): Contender {
  return {
    name: "mayfly",
    program: Deno.execPath(),
    protocol: "resp",
    args: (port, directory) => [
      ...["run", ...runtimeFlags(), checkoutEntry(Deno.cwd()), "serve", "--data-dir", directory],
      ...`--port ${port} --http-port off --maxmemory ${CACHE_MIB}mb ${flags}`.split(" "),
    ],
  };
}

export const REDIS: Contender = {
  name: "Redis",
  program: "redis-server",
  protocol: "resp",
  args: (port, directory) => [
    ...`--port ${port} --maxmemory ${CACHE_MIB}mb --maxmemory-policy allkeys-lru`.split(" "),
    ...["--bind", "127.0.0.1", "--dir", directory, "--save", ""],
  ],
};

export const MEMCACHED: Contender = {
  name: "memcached",
  program: "memcached",
  protocol: "memcached",
  args: (port, directory) => [
    ...`-l 127.0.0.1 -p ${port} -m ${CACHE_MIB} -I 5m -t 2`.split(" "),
    ...["-o", `ext_path=${directory}/extstore:${DISK_MIB}m,ext_wbuf_size=8,ext_threads=4`],
    ...Deno.uid() === 0 ? ["-u", "root"] : [],
  ],
};

export const KVROCKS: Contender = {
  name: "Kvrocks",
  program: "kvrocks",
  protocol: "resp",
  args: (port, directory) => [
    ...["--bind", "127.0.0.1", "--port", String(port), "--dir", directory, "--workers", "4"],
    ...`--rocksdb.block_cache_size ${CACHE_MIB} --rocksdb.write_buffer_size 16`.split(" "),
    ..."--rocksdb.enable_blob_files yes --rocksdb.compression no".split(" "),
  ],
};

/** Drops the files of a directory from the page cache. Dirty pages stay until they are written. */
function dropPageCache(directory: string): void {
  for (const name of fs.readdirSync(directory, { recursive: true })) {
    try {
      const fd = fs.openSync(`${directory}/${name}`, "r");
      libc.posix_fadvise(fd, 0n, 0n, POSIX_FADV_DONTNEED);
      fs.closeSync(fd);
    } catch {
      // The server has deleted it.
    }
  }
}

/** Resolves once the server answers. Disposing of the result kills the server. */
export async function start(contender: Contender, directory: string): Promise<Server> {
  const port = freePort(), { program, protocol } = contender;
  const child = startChild(program, contender.args(port, directory));
  const timer = setInterval(() => dropPageCache(directory), PAGE_CACHE_MS);
  const stop = () => (clearInterval(timer), child.end("SIGKILL"));
  try {
    await until(
      () => `${contender.name} answers: ${child.stderrTail()}`,
      () => answers(port, protocol),
    );
  } catch (error) {
    await stop();
    throw error;
  }
  return { port, protocol, pid: child.pid, [Symbol.asyncDispose]: stop };
}
