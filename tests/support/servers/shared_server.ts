// Servers that the tests of one file use in turn, because a start costs more than most tests.
import assert from "node:assert/strict";
import { assertNoHandlerException } from "../../../tools/cluster/handler_exceptions.ts";
import { connect, plain, type RespClient } from "../clients/resp_client.ts";
import { hashSeedEnvironment } from "../seed.ts";
import { type RunningServer, type ServerOptions, startServer } from "./server.ts";
import { untilInfo } from "./server_numbers.ts";

export type SharedServer = Pick<RunningServer, "port" | "httpPort"> & AsyncDisposable;

const RESET = [
  "FLUSHALL SYNC",
  "SCRIPT FLUSH",
  "FUNCTION FLUSH",
  "SLOWLOG RESET",
  "LATENCY RESET",
  "CONFIG RESETSTAT",
];

/** Unused servers by their options, each with the settings and users that it started with. */
const idle = new Map<string, { server: RunningServer; settings: string }>();

Deno.test.afterAll(async () => {
  for (const { server } of idle.values()) await server[Symbol.asyncDispose]();
});

/**
 * Returns a server without keys, scripts, statistics or clients. Disposing of it passes it on to
 * the next test with the same options, unless its settings or users have changed. A test of
 * startup, shutdown, passwords, the client limit, the log or memory needs `startServer()`.
 */
export async function sharedServer(
  options: Pick<ServerOptions, "workers" | "flags"> = {},
): Promise<SharedServer> {
  const name = JSON.stringify(options),
    { server, settings } = idle.get(name) ?? await start(options);
  idle.delete(name);
  return {
    port: server.port,
    httpPort: server.httpPort,
    async [Symbol.asyncDispose]() {
      await using stopping = new AsyncDisposableStack();
      stopping.use(server);
      if (await reset(server) !== settings || idle.has(name)) return;
      assertNoHandlerException(server.output().stderr);
      stopping.move();
      idle.set(name, { server, settings });
    },
  };
}

async function start(options: ServerOptions) {
  // The seed must not depend on which test comes first.
  const server = await startServer({ ...options, env: hashSeedEnvironment(0) });
  return { server, settings: await reset(server) };
}

/** Empties the server, and returns its settings and users as text. */
async function reset({ port }: RunningServer): Promise<string> {
  using client = await connect(port);
  await run(client, ["CLIENT UNPAUSE", "CLIENT KILL SKIPME yes"]);
  await untilInfo(client, "connected_clients", 1);
  const settings = await run(client, ["CONFIG GET *", "ACL LIST"]);
  await run(client, RESET);
  // Tests count connections, so the server must have closed this one.
  await client.closeWrite();
  await client.ended();
  return JSON.stringify(settings);
}

async function run(client: RespClient, lines: readonly string[]): Promise<unknown[]> {
  const replies = (await client.pipeline(lines.map((line) => line.split(" ")))).map(plain);
  replies.forEach((reply, i) => assert.doesNotMatch(String(reply), /^-/, lines[i]));
  return replies;
}
