// Reads of the disk cache's file fall back to the thread pool if AIO fails, which a stub simulates.
import assert from "node:assert/strict";
import { OpenCacheFile, prepareCacheFile } from "../../../src/disk_cache/cache_file.ts";
import { alignedBytes, SECTOR_BYTES } from "../../../src/disk_cache/ring_file.ts";
import { IO_EVENT } from "../../../src/runtime/io/aio_structures.ts";
import type { EventLoop } from "../../../src/runtime/io/event_loop.ts";
import { bindLibc, EAGAIN } from "../../../src/runtime/libc.ts";
import { needsPlatform } from "../../support/needs.ts";

const READ_COUNT = 4;
const FAILING_CALLS = ["io_setup", "io_submit", "io_getevents"] as const;
type AioCall = typeof FAILING_CALLS[number];

/** Returns a loop whose AIO reads nothing and fails at `failing`. It adds its calls to `calls`. */
function failingLoop(failing: AioCall, calls: AioCall[]): EventLoop {
  let onCompletion: () => void;
  const libc = {
    eventfd: () => 0,
    read: () => 8,
    io_setup(): number {
      calls.push("io_setup");
      return failing === "io_setup" ? -1 : 0;
    },
    io_submit(): number {
      calls.push("io_submit");
      if (failing === "io_submit") return 0;
      queueMicrotask(onCompletion);
      return READ_COUNT;
    },
    io_getevents(...args: unknown[]): number {
      calls.push("io_getevents");
      const events = args.find((arg) => arg instanceof Int32Array)!;
      for (let slot = 0; slot < READ_COUNT; slot++) {
        events[slot * IO_EVENT.words + IO_EVENT.userData] = slot;
        events[slot * IO_EVENT.words + IO_EVENT.result] = -EAGAIN;
      }
      return READ_COUNT;
    },
  };
  const watch = (_fd: number, listener: () => void) => onCompletion = listener;
  return { libc, watch } as unknown as EventLoop;
}

const directory = Deno.build.os === "linux" && bindLibc() === null ? Deno.makeTempDirSync() : null;
const cacheFile = directory === null
  ? null
  : prepareCacheFile(directory, READ_COUNT * SECTOR_BYTES, () => Infinity);
if (directory !== null) {
  addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
}

for (const failing of FAILING_CALLS) {
  Deno.test(`OpenCacheFile reads through the thread pool after a failure in ${failing}`, {
    ...needsPlatform(cacheFile?.isDirect === true, "Linux with glibc, and direct I/O"),
    // The descriptors last as long as their thread.
    sanitizeResources: false,
  }, async () => {
    const calls: AioCall[] = [];
    const file = new OpenCacheFile(cacheFile!, READ_COUNT, failingLoop(failing, calls));
    // The second round needs the slots and descriptors that the first has used.
    for (const round of [1, 2]) {
      await Promise.all(Array.from({ length: READ_COUNT }, async (_, i) => {
        const offset = (i + 1) * SECTOR_BYTES, read = alignedBytes(SECTOR_BYTES);
        const written = alignedBytes(SECTOR_BYTES).fill(round * READ_COUNT + i);
        file.write(written, offset);
        assert.equal(await file.read(read, offset), SECTOR_BYTES);
        assert.deepEqual(read, written);
      }));
    }
    assert.equal(calls.at(-1), failing);
  });
}
