// The checks that the programs for Go's and Java's client libraries share.
//
// A program takes a library, a RESP version, a server's port, and the ports of two cluster nodes. It
// runs the check that each line of its input names, and prints `ok` or the failure.
import assert from "node:assert/strict";
import { until } from "../polling.ts";
import { ask, NodeGroup, untilReply } from "../servers/node_group.ts";
import { startServer } from "../servers/server.ts";
import { LineClient } from "./cluster_clients.ts";

const WORKERS = 3;

/** Runs a build tool in a folder, and throws its output if it fails. */
export async function build(cwd: string, program: string, ...args: string[]): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd }).output();
  assert.ok(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("\n"));
}

/** Runs each check as a step, for each library in both protocols. */
export async function checkLibraries(
  test: Deno.TestContext,
  [program, ...args]: readonly string[],
  libraries: readonly string[],
): Promise<void> {
  await using server = await startServer({ workers: WORKERS });
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair("--workers", `${WORKERS}`);
  assert.deepEqual(await ask(primary, "CONFIG", "GET", "workers"), ["workers", `${WORKERS}`]);
  const ports = [server.port, primary.port, replica.port];
  await using programs = new AsyncDisposableStack();
  const clients = new Map<string, LineClient>();
  for (const library of libraries) {
    for (const version of [2, 3]) {
      const name = `${library}/RESP${version}`;
      const client = programs.use(new LineClient(program, ...args, library, version, ...ports));
      clients.set(name, client);
      // The libraries have client-side caches only in RESP3.
      for (const check of ["replies", "search", "lock", ...version === 3 ? ["cache"] : []]) {
        await ask(server, "FLUSHALL");
        await test.step(`${name}: ${check}`, async () =>
          assert.equal(await client.ask(check), "ok"));
      }
    }
  }
  await test.step("Sentinel clients write before and after a failover", async () => {
    const writeAll = async (phase: string): Promise<void> => {
      for (const [name, client] of clients) {
        let answer = "";
        await until(() => `${name} writes ${phase} the failover: ${answer}`, async () => {
          answer = await client.ask(`write ${name}/${phase}`);
          return answer === "ok";
        });
      }
    };
    await untilReply(primary, /flags,slave,/, "SENTINEL", "REPLICAS", "main");
    await writeAll("before");
    await untilReply(replica, new RegExp(`^${clients.size}$`), "DBSIZE");
    await group.kill(primary);
    await group.primary();
    await writeAll("after");
    assert.equal(await ask(replica, "DBSIZE"), clients.size * 2);
  });
}
