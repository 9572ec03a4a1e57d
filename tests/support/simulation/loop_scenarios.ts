// Test scenarios for the native event loops. Run it as a program with the name of a back end, and
// it prints a line for each passed scenario.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import fs from "node:fs";
import { alignedBytes } from "../../../src/disk_cache/ring_file.ts";
import { REPLY_CHUNKS_KEPT_MAX } from "../../../src/limits.ts";
import { EpollPoller } from "../../../src/runtime/io/epoll_poller.ts";
import { EventLoop, SLICE_MS_MAX } from "../../../src/runtime/io/event_loop.ts";
import { FileReads } from "../../../src/runtime/io/file_reads.ts";
import { NativeListener } from "../../../src/runtime/io/native_listener.ts";
import { DenoLink } from "../../../src/runtime/io/deno_link.ts";
import { WakeUps } from "../../../src/runtime/io/wake_ups.ts";
import { UringPoller } from "../../../src/runtime/io/uring_poller.ts";
import { bindLibc, boundLibc, EAGAIN, type Libc } from "../../../src/runtime/libc.ts";
import {
  awaitInRuntime,
  noteRuntimeWork,
  sleepUntilWoken,
} from "../../../src/runtime/runtime_work.ts";
import type { NativeSocket } from "../../../src/runtime/io/native_socket.ts";
import { SocketAddress } from "../../../src/runtime/io/socket_address.ts";
import { until } from "../polling.ts";

/** Far fewer than the sockets of a scenario, so that both queues of io_uring overflow. */
const URING_ENTRIES = 8;

const EOPNOTSUPP = 95;

interface Pair {
  readonly client: Deno.TcpConn;
  readonly socket: NativeSocket;
}

/** Counts the rounds that were allowed to wait, and those that were not. */
const rounds = { waiting: 0, other: 0 };
const slices = { isCounting: false, exhausted: 0 };
/** Calls of `io_uring_enter()` that wait without IORING_ENTER_NO_IOWAIT. */
let iowaits = 0;
let listener: Deno.TcpListener;
const connect = () => Deno.connect({ hostname: "127.0.0.1", port: listener.addr.port });

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function pair(loop: EventLoop): Promise<Pair> {
  const [client, conn] = await awaitInRuntime(
    Promise.all([connect(), listener.accept()]),
  );
  return { client, socket: loop.adopt(loop.detach(conn)) as NativeSocket };
}

async function readAll(read: (into: Uint8Array) => Promise<number | null>, count: number) {
  const bytes = new Uint8Array(count);
  for (let at = 0; at < count;) {
    const got = await read(bytes.subarray(at));
    assert.ok(got, `ended after ${at} of ${count} bytes`);
    at += got;
  }
  return bytes;
}

const fromClient = ({ client }: Pair, count: number) =>
  awaitInRuntime(readAll((into) => client.read(into), count));

/** Makes the loop the one that waits in the kernel. */
async function makeBlocking({ client, socket }: Pair): Promise<void> {
  for (const before = rounds.waiting; rounds.waiting === before;) {
    const read = socket.read(new Uint8Array(1));
    await client.write(Uint8Array.of(1));
    await read;
    await pause(5);
  }
}

function startThread(code: string): Worker {
  const url = `data:text/javascript,${encodeURIComponent(code)}`;
  return new Worker(url, { type: "module" });
}

/** Wraps the timer that ends the loop's waits, to count the slices that nothing has ended early. */
function countingSlices(libc: Libc): Libc {
  const left = new BigInt64Array(4);
  let isWhole = false;
  const timerfd_settime: Libc["timerfd_settime"] = (fd, flags, time) => {
    const next = (time as BigInt64Array).slice(), wasWhole = isWhole;
    isWhole = slices.isCounting && Math.round(Number(next[3]) / 1e6) === SLICE_MS_MAX;
    // A slice is a second longer, so that it does not run out while a thread waits for a core.
    if (isWhole) next[2] = 1n;
    const result = libc.timerfd_settime(fd, flags, next, left);
    if (wasWhole && left[2] + left[3] === 0n) slices.exhausted++;
    return result;
  };
  return { ...libc, timerfd_settime };
}

/** Runs an action while the loop blocks, and returns whether it waited for the end of a slice. */
async function exhaustsSlice(each: Pair, action: () => Promise<unknown>): Promise<boolean> {
  await makeBlocking(each);
  slices.exhausted = 0;
  slices.isCounting = true;
  await action();
  slices.isCounting = false;
  return slices.exhausted > 0;
}

export const SCENARIOS: Readonly<Record<string, (loop: EventLoop) => Promise<void>>> = {
  async "reads what fits, then the rest, then 0 at the end"(loop) {
    const { client, socket } = await pair(loop), bytes = new Uint8Array(6).fill(9);
    await client.write(Uint8Array.of(1, 2, 3, 4));
    await client.closeWrite();
    assert.equal(await socket.read(bytes.subarray(0, 3)), 3);
    assert.equal(await socket.read(bytes.subarray(4)), 1);
    assert.equal(await socket.read(bytes), 0);
    assert.deepEqual([...bytes], [1, 2, 3, 9, 4, 9]);
    socket.close();
    client.close();
  },

  async "scatters into and gathers from shared memory"(loop) {
    const each = await pair(loop), { client, socket } = each;
    const memory = new Uint8Array(new SharedArrayBuffer(100));
    const pieces = [memory.subarray(90, 92), memory.subarray(10, 13)];
    await client.write(Uint8Array.of(1, 2, 3, 4, 5));
    assert.equal(await socket.readv(pieces), 5);
    assert.equal(memory.reduce((sum, byte) => sum + byte), 15);
    assert.equal(await socket.write([Uint8Array.of(7), ...pieces.reverse()]), 6);
    assert.deepEqual([...await fromClient(each, 6)], [7, 3, 4, 5, 1, 2]);
    socket.close();
    client.close();
  },

  async "writes are short for a slow reader and lose nothing"(loop) {
    const each = await pair(loop), bytes = new Uint8Array(32 << 20);
    new Uint32Array(bytes.buffer).forEach((_, i, words) => words[i] = i);
    const received = pause(50).then(() => fromClient(each, bytes.length));
    let writes = 0;
    for (let at = 0; at < bytes.length; writes++) at += await each.socket.write(bytes.subarray(at));
    assert.ok(writes > 1);
    assert.equal(Buffer.compare(await received, bytes), 0);
    each.socket.close();
    each.client.close();
  },

  async "a client that has half-closed and reads late gets everything, without spinning"(loop) {
    const each = await pair(loop), bytes = new Uint8Array(32 << 20).fill(7);
    await each.client.closeWrite();
    const count = () => rounds.waiting + rounds.other;
    const received = pause(100).then(async () => {
      const before = count();
      await pause(200);
      assert.ok(count() - before < 50, `${count() - before} rounds`);
      return fromClient(each, bytes.length);
    });
    for (let at = 0; at < bytes.length;) at += await each.socket.write(bytes.subarray(at));
    assert.equal(Buffer.compare(await received, bytes), 0);
    each.socket.close();
    each.client.close();
  },

  async "a write to a half-closed client ends when either side closes"(loop) {
    for (const side of ["client", "socket"] as const) {
      const each = await pair(loop);
      await each.client.closeWrite();
      const write = assert.rejects(async () => {
        for (const bytes = new Uint8Array(1 << 20);;) await each.socket.write(bytes);
      });
      await pause(50);
      each[side].close();
      await write;
      each[side === "client" ? "socket" : "client"].close();
    }
  },

  async "replies are sent before all ready clients have been served"(loop) {
    const pairs: Pair[] = [];
    for (let i = 0; i < 300; i++) pairs.push(await pair(loop));
    await awaitInRuntime(Promise.all(pairs.map(({ client }) => client.write(Uint8Array.of(1)))));
    let inFlight = 0, inFlightMax = 0;
    await Promise.all(pairs.map(({ socket }) =>
      socket.read(new Uint8Array(1), {
        announce() {},
        handle() {
          inFlightMax = Math.max(inFlightMax, ++inFlight);
          socket.send(Uint8Array.of(1), () => inFlight--, () => inFlight--);
          return null;
        },
      })
    ));
    assert.ok(inFlightMax <= REPLY_CHUNKS_KEPT_MAX, `${inFlightMax} replies in flight`);
    for (const { client, socket } of pairs) client.close(), socket.close();
  },

  async "a waiting loop does not count as waiting for a disk"(loop) {
    const each = await pair(loop);
    await makeBlocking(each);
    assert.equal(iowaits, 0);
    each.socket.close();
    each.client.close();
  },

  async "closing with I/O in flight keeps the descriptor until the kernel is done"(loop) {
    const { client, socket } = await pair(loop), into = new Uint8Array(16);
    const read = assert.rejects(socket.read(into));
    const write = assert.rejects(async () => {
      for (const bytes = new Uint8Array(1 << 20);;) await socket.write(bytes);
    });
    await pause(50);
    socket.close();
    const isOpen = () => boundLibc()!.fcntl(socket.fd, 1, 0) >= 0;
    assert.ok(isOpen());
    await Promise.all([read, write]);
    assert.ok(!isOpen());
    await assert.rejects(socket.read(into));
    assert.ok(into.every((byte) => byte === 0));
    client.close();
  },

  async "a reused descriptor gets no bytes of its previous client"(loop) {
    const used = new Set<number>();
    for (let i = 0; i < 100; i++) {
      const each = await pair(loop), { client, socket } = each;
      used.add(socket.fd);
      await socket.write(Uint8Array.of(i));
      await client.write(Uint8Array.of(i));
      assert.deepEqual([...await fromClient(each, 1)], [i]);
      assert.deepEqual([...await readAll((into) => socket.read(into), 1)], [i]);
      // Both are still queued when the socket is closed, and the next one is accepted before they
      // settle.
      socket.read(new Uint8Array(1)).catch(() => {});
      socket.write(Uint8Array.of(255)).catch(() => {});
      socket.close();
      client.close();
    }
    assert.ok(used.size < 10, `${used.size} descriptors`);
  },

  async "more completions than the queues hold all arrive"(loop) {
    const pairs: Pair[] = [];
    for (let i = 0; i < 300; i++) pairs.push(await pair(loop));
    const echoes = pairs.map(async ({ socket }) => {
      const bytes = await readAll((into) => socket.read(into), 2);
      await socket.write([bytes.subarray(1), bytes.subarray(0, 1)]);
    });
    await pause(10);
    // Written in one turn, so that the completions pile up.
    await awaitInRuntime(
      Promise.all(pairs.map(({ client }, i) => client.write(Uint8Array.of(i & 255, i >> 8)))),
    );
    await Promise.all(echoes);
    for (const [i, each] of pairs.entries()) {
      assert.deepEqual([...await fromClient(each, 2)], [i >> 8, i & 255]);
      each.socket.close();
      each.client.close();
    }
  },

  async "a wait that signals interrupt goes on"(loop) {
    const each = await pair(loop), { client, socket } = each;
    await makeBlocking(each);
    const read = socket.read(new Uint8Array(1));
    const stops =
      `for i in 1 2 3 4 5; do kill -STOP ${Deno.pid}; kill -CONT ${Deno.pid}; sleep 0.02; done`;
    await new Deno.Command("sh", { args: ["-c", stops] }).output();
    await client.write(Uint8Array.of(1));
    assert.equal(await read, 1);
    socket.close();
    client.close();
  },

  async "timers, the runtime's sockets and other threads end a slice early"(loop) {
    const each = await pair(loop), other = await connect();
    const accepted = await listener.accept(), words = new Int32Array(new SharedArrayBuffer(8));
    const module = (name: string) => new URL(`../../../src/runtime/${name}.ts`, import.meta.url);
    const waker = startThread(`
      import { bindLibc } from "${module("libc")}";
      import { wakeSleeper } from "${module("runtime_work")}";
      bindLibc();
      onmessage = ({ data }) => setTimeout(() => {
        Atomics.store(data, 0, 0);
        wakeSleeper(data, 0);
      }, 10);`);
    const actions: Record<string, () => Promise<unknown>> = {
      timer: () => pause(10),
      socket: () => {
        void pause(10).then(() => other.write(Uint8Array.of(1)));
        return accepted.read(new Uint8Array(1));
      },
      thread: () => {
        words[0] = 1;
        waker.postMessage(words);
        return sleepUntilWoken(words, 0);
      },
    };
    for (const [name, action] of Object.entries(actions)) {
      let count = 0;
      for (let i = 0; i < 9; i++) if (await exhaustsSlice(each, action)) count++;
      // The loop misses a timer if its thread is preempted from before the deadline until it blocks.
      assert.ok(count < 5, `${name}: ${count} of 9 waited for the end of a slice`);
    }
    waker.terminate();
    for (const conn of [each.socket, each.client, other, accepted]) conn.close();
  },

  async "a listener's clients are accepted with their addresses, until it is closed"(loop) {
    const listener = Deno.listen({ hostname: "127.0.0.2", port: 0 }), { port } = listener.addr;
    const accepted: string[] = [];
    const native = NativeListener.takeOver(loop, listener, {
      keepaliveS: () => 60,
      onClient(fd, remote, local) {
        accepted.push(`${remote.hostname}:${remote.port} ${local.hostname}:${local.port}`);
        loop.libc.close(fd);
      },
      onResourceError: assert.ifError,
    })!;
    // More than one round accepts.
    const clients = await Promise.all(
      Array.from({ length: 100 }, () => Deno.connect({ hostname: "127.0.0.2", port })),
    );
    await until("all are accepted", () => accepted.length === clients.length);
    const expected = clients.map(({ localAddr }) =>
      `${localAddr.hostname}:${localAddr.port} 127.0.0.2:${port}`
    );
    assert.deepEqual(accepted.sort(), expected.sort());
    for (const client of clients) client.close();
    native.close();
    await assert.rejects(
      Deno.connect({ ...listener.addr, transport: "tcp" }),
      Deno.errors.ConnectionRefused,
    );

    const address = new SocketAddress(loop.libc);
    address.bytes.set([10, 0, 0x18, 0xec, 0, 0, 0, 0, 0x20, 0x01, 0x0d, 0xb8]);
    address.bytes[23] = 7;
    assert.deepEqual(address.parse(), { transport: "tcp", hostname: "2001:db8::7", port: 6380 });
  },

  async "file reads return their own bytes, the end of the file, and errors"(loop) {
    const path = Deno.makeTempFileSync(), sector = 4096, count = 16;
    Deno.writeFileSync(path, Uint8Array.from({ length: count * sector }, (_, i) => i / sector));
    const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_DIRECT);
    fs.fsyncSync(fd);
    Deno.removeSync(path);
    const reads = new FileReads(loop, count), bytes = alignedBytes(count * sector);
    const slot = (i: number) => bytes.subarray(i * sector, (i + 1) * sector);
    for (const shift of [0, 5]) {
      const sources = Array.from({ length: count }, (_, i) => (i + shift) % count);
      const results = await Promise.all(
        sources.map((at, i) => reads.read(fd, slot(i), at * sector)),
      );
      // A file system may refuse reads that must not block.
      if (results.every((result) => result === -EOPNOTSUPP || result === -EAGAIN)) return;
      assert.deepEqual(results, sources.map(() => sector));
      assert.deepEqual(sources.map((_, i) => slot(i).at(-1)), sources);
    }
    assert.equal(await reads.read(fd, slot(0), count * sector), 0);
    fs.closeSync(fd);
    assert.ok(await reads.read(fd, slot(0), 0) < 0);
  },

  async "an idle loop does not poll"(loop) {
    const each = await pair(loop);
    await makeBlocking(each);
    each.socket.read(new Uint8Array(1)).catch(() => {});
    const count = () => rounds.waiting + rounds.other, before = count();
    await pause(300);
    noteRuntimeWork();
    await pause(300);
    assert.ok(count() - before < 50, `${count() - before} rounds`);
    each.socket.close();
    each.client.close();
  },
};

function openLoop(backend: string): EventLoop {
  const reason = bindLibc();
  if (reason !== null) throw new Error(reason);
  const wakeUps = new WakeUps(countingSlices(boundLibc()!));
  const enter: Libc["io_uring_enter"] = (...args) => {
    if (args[3] > 0 && (args[4] & 128) === 0) iowaits++;
    return boundLibc()!.io_uring_enter(...args);
  };
  const options = { entryCount: URING_ENTRIES, lacksNoIowait: backend === "uring before 6.15" };
  const poller = backend === "epoll"
    ? new EpollPoller(boundLibc()!, wakeUps.eventFd)
    : new UringPoller({ ...boundLibc()!, io_uring_enter: enter }, wakeUps.eventFd, options);
  const poll = poller.poll.bind(poller);
  poller.poll = (mayWait) => {
    rounds[mayWait ? "waiting" : "other"]++;
    return poll(mayWait);
  };
  return new EventLoop(boundLibc()!, poller, new DenoLink(boundLibc()!, wakeUps), wakeUps);
}

if (import.meta.main) {
  let loop: EventLoop;
  try {
    loop = openLoop(Deno.args[0]);
  } catch (error) {
    console.log(`unavailable: ${(error as Error).message}`);
    Deno.exit(0);
  }
  listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  for (const [name, run] of Object.entries(SCENARIOS)) {
    await run(loop);
    console.log(`ok: ${name}`);
  }
  Deno.exit(0);
}
