// The output of `mayfly cluster`, and its retries.
import assert from "node:assert/strict";
import { progressText, reshard } from "../../../src/cli/cluster/resharding.ts";
import type { Endpoint, Reply } from "../../../src/cli/client/connection.ts";
import { clusterStatus } from "../../../src/cli/cluster/status.ts";
import type { ByteSocket, ClientSocket } from "../../../src/cli/client/socket.ts";

function opened(socket: ByteSocket): Promise<ClientSocket> {
  return Promise.resolve({ ...socket, close() {} } as ClientSocket);
}

function encoded(reply: Reply): string {
  if (typeof reply === "number") return `:${reply}\r\n`;
  if (typeof reply !== "string") return `*${reply!.length}\r\n${reply!.map(encoded).join("")}`;
  return reply.startsWith("-") ? `${reply}\r\n` : `$${reply.length}\r\n${reply}\r\n`;
}

Deno.test("clusterStatus() shows the version of each node, also of older and unreachable ones", async () => {
  const infos = [
    "redis_version:8.4.0\r\nmayfly_version:0.10.0\r\n",
    "redis_version:8.4.0\r\nmayfly_version:0.11.0\r\n",
    "-NOPERM no INFO",
    null,
  ];
  const nodes = infos.map((info, port) => [
    ...["ip", "node", "port", port],
    ...["role", port === 0 ? "master" : "replica", "health", info === null ? "failed" : "online"],
  ]);
  const at = (_host: string, port: number): Endpoint => ({
    name: `${port}`,
    login: null,
    at,
    open() {
      if (infos[port] === null) return Promise.reject(new Error("Connection refused"));
      let request = "";
      return opened({
        write: (bytes) => Promise.resolve((request = new TextDecoder().decode(bytes)).length),
        read(into) {
          const groups = [["group", 1, "slots", "0-16383", "nodes", nodes]];
          const reply = /INFO/.test(request) ? infos[port] : /GROUPS/.test(request) ? groups : [];
          return Promise.resolve(new TextEncoder().encodeInto(encoded(reply), into).written);
        },
      });
    },
  });
  assert.deepEqual((await clusterStatus(at("node", 0))).trimEnd().split("\n"), [
    "group 1: 16384 slots, 100.0 %",
    "  node:0  primary  version 0.10.0",
    "  node:1  replica  version 0.11.0",
    "  node:2  replica  version unknown",
    "  node:3  replica, failed  version unknown",
  ]);
});

Deno.test("progressText() draws a bar, and points to the logs once the migration stalls", () => {
  assert.equal(progressText(100, 5461, 19_000), "[------------------------] 100 of 5461 slots");
  assert.match(
    progressText(2731, 5461, 31_500),
    /^\[#{12}-{12}\] 2731 of 5461 slots, none for 31 s: .* logs$/,
  );
});

Deno.test("reshard() continues when a primary closes its connection or has stepped down", async () => {
  const failures: Record<string, (string | null)[]> = {
    RETIRE: [null],
    GIVE: ["-ERR this node is not the primary of its shard group", null],
  };
  let hasMoved = false, isDenied = false, printed = "";
  const groupOf = (group: number, slots: string) => [
    ...["group", group, "slots", slots],
    ...["nodes", [["ip", "node", "port", group, "role", "master", "health", "online"]]],
  ];
  /** Null closes the connection. */
  const answer = (port: number, subcommand: string): Reply | null => {
    if (isDenied && subcommand === "RETIRE") return "-NOPERM no permission";
    if (failures[subcommand]?.length > 0) return failures[subcommand].shift()!;
    if (subcommand === "GIVE") hasMoved = true, failures.GROUPS = [null];
    const slots = hasMoved ? ["0-16383", ""] : ["0-8191", "8192-16383"];
    if (subcommand === "GROUPS") return slots.map((text, i) => groupOf(i + 1, text));
    if (subcommand === "TABLES") return [];
    if (subcommand !== "SLOTSTATES") return 0;
    return slots[port - 1] === "" ? [] : [["owned", slots[port - 1], 0, 0]];
  };
  const at = (_host: string, port: number): Endpoint => ({
    name: `${port}`,
    login: null,
    at,
    open() {
      const request = Promise.withResolvers<string>();
      return opened({
        write(bytes: Uint8Array) {
          request.resolve(new TextDecoder().decode(bytes));
          return Promise.resolve(bytes.length);
        },
        async read(into: Uint8Array) {
          const reply = answer(port, (await request.promise).split("\r\n")[4]);
          return reply === null ? null : new TextEncoder().encodeInto(encoded(reply), into).written;
        },
      });
    },
  });
  const output = {
    print: (text: string) => void (printed += text),
    warn: assert.fail,
    columns: 80,
    progress: null,
  };
  const run = () => reshard(at("node", 1), output, { added: [], removed: 2 });
  await run();
  assert.match(printed, /^8192 slots have moved/);
  assert.deepEqual(Object.values(failures).flat(), []);
  isDenied = true;
  await assert.rejects(run, /NOPERM/);
});
