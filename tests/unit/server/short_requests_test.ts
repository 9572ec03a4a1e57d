// Which TCP and HTTP requests may use the share of short requests.
import assert from "node:assert/strict";
import { InputBudget } from "../../../src/server/input_budget.ts";
import { type Argument, encodeCommands } from "../../support/clients/resp_client.ts";
import { connect, createConnectionHost } from "../../support/engine/connection_host.ts";
import { HttpPath } from "../../support/engine/http_path.ts";

const MIB = 2 ** 20;

/** A budget that a loader has exhausted. The loader ends as soon as a request has to wait for it. */
class ExhaustedBudget extends InputBudget implements Disposable {
  hasDelayed = false;
  readonly #loader = {};

  constructor() {
    super(() => ({ requestBudgetBytes: 16 * MIB, shortRequestsBytesMax: 4 * MIB }));
    super.hold(this.#loader, 20 * MIB, false);
  }

  override hold(client: object, bytes: number, isShort: boolean): Promise<void> | null {
    const wait = super.hold(client, bytes, isShort);
    this.hasDelayed ||= wait !== null;
    if (wait !== null) this.release(this.#loader);
    return wait;
  }

  [Symbol.dispose](): void {
    this.release(this.#loader);
  }
}

async function isDelayedOverTcp(...commands: Argument[][]): Promise<boolean> {
  using inputs = new ExhaustedBudget();
  let rest = encodeCommands(commands);
  let replies = "";
  const closed = Promise.withResolvers<void>();
  const socket = {
    read(into: Uint8Array): Promise<number> {
      const piece = rest.subarray(0, Math.min(into.length, 50_000));
      into.set(piece);
      rest = rest.subarray(piece.length);
      return Promise.resolve(piece.length);
    },
    write(bytes: Uint8Array): Promise<number> {
      replies += new TextDecoder().decode(bytes);
      return Promise.resolve(bytes.length);
    },
    closeWrite: () => Promise.resolve(),
    close: () => closed.resolve(),
  };
  await connect({ ...createConnectionHost(), inputs }, socket).serve();
  await closed.promise;
  assert.match(replies, /\+OK\r\n$/);
  return inputs.hasDelayed;
}

Deno.test("over TCP, a value of up to 1 MiB does not wait, unless it is in MULTI", async () => {
  const set = (bytes: number): Argument[] => ["SET", "key", new Uint8Array(bytes), "EX", "60"];
  const pairs = Array.from({ length: 150 }, (_, i) => [`key:${i}`, new Uint8Array(6144)]).flat();
  assert.equal(await isDelayedOverTcp(set(200_000), set(MIB)), false);
  assert.equal(await isDelayedOverTcp(["MSET", ...pairs]), false);
  assert.equal(await isDelayedOverTcp(["WATCH", "key"], set(200_000)), false);
  assert.equal(await isDelayedOverTcp(set(1.1 * MIB | 0)), true);
  assert.equal(await isDelayedOverTcp(["MSET", ...pairs, ...pairs]), true);
  assert.equal(await isDelayedOverTcp(["MULTI"], set(200_000), ["EXEC"]), true);
});

Deno.test("over HTTP, a body of up to 1 MiB or of unknown length does not wait", async () => {
  const command = (bytes: number): string => JSON.stringify(["SET", "key", "v".repeat(bytes)]);
  const requests: [string, string, BodyInit, boolean][] = [
    ["PUT", "keys/key", new Uint8Array(MIB), false],
    ["PUT", "keys/key", ReadableStream.from([new Uint8Array(100)]), false],
    ["POST", "command", command(MIB), false],
    ["PUT", "keys/key", new Uint8Array(2 * MIB), true],
    ["POST", "command", command(2 * MIB), true],
  ];
  for (const [i, [method, path, body, isDelayed]] of requests.entries()) {
    using inputs = new ExhaustedBudget();
    const http = new HttpPath({ server: { inputs } });
    const type = method === "POST" ? "application/json" : "application/octet-stream";
    const headers = { host: "127.0.0.1", "content-type": type };
    const response = await http.request(`/v1/${path}`, { method, body, headers });
    assert.ok(response.ok, await response.text());
    assert.equal(inputs.hasDelayed, isDelayed, `request ${i}`);
  }
});
