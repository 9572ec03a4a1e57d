// Keys of requests that arrive together are prefetched, and no input can make that fail.
import assert from "node:assert/strict";
import { KeyPrefetch } from "../../../../src/server/tcp/key_prefetch.ts";
import type { Store } from "../../../../src/store/store.ts";
import { encodeCommand } from "../../../support/clients/resp_client.ts";
import { SEED } from "../../../support/seed.ts";
import { openStore, randomFrom } from "../../../support/store/store_access.ts";

function add(prefetch: KeyPrefetch, request: Uint8Array, database = 0): void {
  const bytes = new Uint8Array(request.length + 8);
  bytes.set(request);
  prefetch.add({ bytes, view: new DataView(bytes.buffer) }, request.length, database);
}

Deno.test("KeyPrefetch loads the first argument of each request, once", () => {
  const keys: string[] = [], loads: number[] = [];
  const prefetch = new KeyPrefetch({
    hash: (view: DataView, start: number, end: number, database: number) =>
      keys.push(`${database} ${new TextDecoder().decode(view.buffer.slice(start, end))}`),
    createPrefetcher: () => ({
      prefetchRecords: (...args: unknown[]) => loads.push(args[3] as number),
    }),
  } as unknown as Store);
  add(prefetch, encodeCommand(["GET", "a"]));
  add(prefetch, encodeCommand(["PING"]));
  add(prefetch, new TextEncoder().encode("GET inline\r\n"));
  add(prefetch, encodeCommand(["GET", "truncated"]).subarray(0, 20));
  add(prefetch, encodeCommand(["EVAL", "x".repeat(300), "0"]));
  add(prefetch, encodeCommand(["HINCRBYFLOAT", "k".repeat(100), "f", "1"]), 3);
  prefetch.load();
  prefetch.load();
  assert.deepEqual(keys, ["0 a", `3 ${"k".repeat(100)}`]);
  assert.deepEqual(loads, [2]);
});

Deno.test("KeyPrefetch stays within mutated and truncated requests", () => {
  const { store } = openStore({ shardCount: 2 }), random = randomFrom(SEED);
  let hashed = 0;
  const prefetch = new KeyPrefetch({
    hash(view: DataView, start: number, end: number, database: number) {
      hashed++;
      assert.ok(start >= 0 && start <= end && end <= view.byteLength - 8);
      return store.hash(view, start, end, database);
    },
    createPrefetcher: (keysMax: number) => store.createPrefetcher(keysMax),
  } as unknown as Store);
  for (let round = 0; round < 100; round++) {
    for (let i = random.below(100); i > 0; i--) {
      const request = encodeCommand(["SET", "k".repeat(random.below(20)), "v"]);
      request[random.below(request.length)] = random.below(256);
      add(prefetch, request.subarray(0, 1 + random.below(request.length)));
    }
    prefetch.load();
  }
  assert.ok(hashed > 100);
});
