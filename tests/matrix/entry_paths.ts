// The ways in which the matrix sends a command. Each returns the command's error, or null for any other reply.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { Command } from "../../src/commands/command.ts";
import { EngineClient, errorOf } from "../support/engine/engine_client.ts";
import type { EnginePath } from "../support/engine/engine_path.ts";
import { turn } from "../support/engine/node_pair.ts";
import { creationOf } from "../support/data/sample_calls.ts";
import { type MatrixServer, USER } from "./matrix_server.ts";
import { type Call, type Outcome, type State, storable } from "./states.ts";

export interface EntryPath {
  readonly name: string;
  /** Whether the path exists for this command in this state. The default is that it does. */
  applies?(command: Command, state: State): boolean;
  /** The outcome where this path differs from the others by design. */
  override?(command: Command, state: State, outcome: Outcome): Outcome;
  /** True if the keys must not exist beforehand. */
  readonly startsEmpty?: boolean;
  /** Calls `enterState()` once, as late as the path allows, and runs the command. */
  send(call: Call, enterState: () => void): Promise<string | null>;
  /** Disconnects the client during `send()`, which may then reject. The next call has a new connection. */
  leave(): void;
}

const AUTHORIZATION = `Basic ${btoa(`${USER}:any`)}`;
const CALL_SCRIPT = "return redis.pcall(unpack(ARGV))";

export interface EntryPaths extends AsyncDisposable {
  readonly all: readonly EntryPath[];
}

export async function openEntryPaths(server: MatrixServer): Promise<EntryPaths> {
  const login = async ({ engine }: EnginePath, version: string) => {
    const client = new EngineClient(engine);
    assert.equal(errorOf(await client.command("HELLO", version, "AUTH", USER, "any")), null);
    return client;
  };
  const resp2 = await login(server.path, "2"), resp3 = await login(server.path, "3");
  const proxied = await login(server.proxy, "2"), node = new EngineClient(server.path.engine);
  node.session.isNode = true;
  const socket = await openSocket(server);
  let request = new AbortController();
  const direct = (
    name: string,
    leave: () => void,
    send: (words: string[]) => Promise<string | null>,
  ): EntryPath => ({
    name,
    leave,
    send: ({ words }, enterState) => (enterState(), send(words)),
  });
  const over = (client: EngineClient) => async (words: string[]) =>
    errorOf(await client.command(...words));
  const asText = (client: EngineClient) => async (words: string[]) => {
    const line = Buffer.from(await client.send(`${words.join(" ")}\n`)).toString("latin1");
    return line.startsWith("ERROR: ") ? line.slice("ERROR: ".length).trimEnd() : null;
  };

  const all: EntryPath[] = [
    direct("RESP2", leaving(resp2), over(resp2)),
    direct("RESP3", leaving(resp3), over(resp3)),
    {
      // Commands of one key take a shorter way when they follow another one.
      ...direct("pipeline", leaving(resp2), async (words) => {
        const before = ["GET {b}other", "PERSIST {b}other"].map((line) => line.split(" "));
        const replies = await resp2.pipeline(before.flatMap((first) => [first, words]));
        assert.equal(replies.length, 4);
        const [afterRead, afterWrite] = [errorOf(replies[1]), errorOf(replies[3])];
        return afterRead === null ? null : afterWrite;
      }),
      applies: ({ hasOneKey }) => hasOneKey,
    },
    direct("text", leaving(resp2), asText(resp2)),
    direct("HTTP", () => request.abort(), async (words) => {
      request = new AbortController();
      const response = await server.http.request("/v1/command", {
        method: "POST",
        body: JSON.stringify(words),
        headers: { authorization: AUTHORIZATION, "content-type": "application/json" },
        signal: request.signal,
      });
      const { error, detail } = await response.json();
      return error ?? detail ?? null;
    }),
    direct("WebSocket", socket.leave, (words) => {
      server.path.engine.followCluster();
      return socket.send(words);
    }),
    transaction("MULTI", resp2, false),
    transaction("MULTI, state entered before EXEC", resp2, true),
    script("script", resp2, false),
    script("script with declared keys", resp2, true),
    {
      name: "blocked client",
      startsEmpty: true,
      leave: leaving(resp2),
      // A primary that becomes a replica disconnects its clients.
      applies: (command, state) =>
        command.has("blocking") && command.keySpecs.length > 0 && state.name !== "replica",
      async send({ words, keys }, enterState) {
        for (const { name, type } of storable(keys)) {
          await server.run(creationOf(type, name).slice(0, -1));
        }
        const reply = resp2.command(...words);
        // It rejects if the client leaves.
        reply.catch(() => {});
        enterState();
        server.path.engine.followCluster();
        if (resp2.session.isWaiting || resp2.session.isClosing) {
          // The key under test first, so that it is the one that wakes the client.
          const ordered = keys.toSorted((a, b) => Number(b.isUnderTest) - Number(a.isUnderTest));
          await server.runAnyway(
            ordered.flatMap(({ name, type }) => creationOf(type, name).slice(-1)),
          );
        }
        return errorOf(await reply);
      },
    },
    forwarded(direct("proxied", leaving(proxied), over(proxied))),
    forwarded(direct("proxied text", leaving(proxied), asText(proxied))),
    {
      // The node that forwards a command has checked the permissions.
      ...direct("from another node", leaving(node), async (words) => {
        const [reply, ...rest] = await node.pipeline([words]), error = errorOf(reply);
        // A group's part of a deletion also reports its slots.
        const hasSlots = error === null && words[0].toUpperCase() === "DELPREFIX";
        assert.equal(rest.length, hasSlots ? 1 : 0);
        return error;
      }),
      applies: (_, state) => !state.isRestricted,
    },
  ];
  return { all, [Symbol.asyncDispose]: socket.close };
}

function leaving(client: EngineClient): () => void {
  return () => {
    client.session.isClosing = true;
    client.close();
    setTimeout(() => client.session.isClosing = false, 0);
  };
}

/** Adds the outcomes of a node that forwards commands to their owner. */
function forwarded(path: EntryPath): EntryPath {
  return {
    ...path,
    applies: (command, state) =>
      command.keySpecs.length > 0 && state.hasProxy &&
      // It is forwarded as HSETROWS.
      command.name !== "himport|set" &&
      // The proxy is not paused, and runs its own part of a command for all groups.
      !(state.name === "paused" && command.has("all_groups")) &&
      // It also runs such a command itself, so the paused node never sees it.
      !(state.name === "paused" && command.has("any_slot") && command.has("no_forward")),
    override(command, state, outcome) {
      const { mergeReplies, runOnOwners } = command.definition;
      if (outcome === "cross-slot" && (mergeReplies || runOnOwners)) return "runs";
      const isForOwner = outcome === "runs" || outcome === "out of memory";
      if (!isForOwner || command.has("any_slot") || command.has("all_groups")) {
        return outcome;
      }
      const isBound = command.has("blocking") || command.has("no_forward");
      const takesUser = command.needsLua || command.has("always_forward");
      const needsUser = !takesUser && command.has("undeclared_keys");
      return isBound || needsUser && state.isRestricted ? "wrong node" : outcome;
    },
  };
}

function transaction(name: string, client: EngineClient, isLate: boolean): EntryPath {
  return {
    name,
    leave: leaving(client),
    applies: (command, state) => command.isQueued && (state.isNormal || !command.has("no_multi")),
    override: (command, _, outcome) => command.has("no_multi") ? "not allowed here" : outcome,
    async send({ words }, enterState) {
      if (!isLate) enterState();
      const [, queued] = await client.pipeline([["MULTI"], words]);
      if (isLate) enterState();
      const reply = await client.command("EXEC");
      assert.equal(client.session.transaction, null);
      return errorOf(queued) ?? errorOf(Array.isArray(reply) ? reply[0] : reply);
    },
  };
}

function script(name: string, client: EngineClient, declaresKeys: boolean): EntryPath {
  const isAllowed = (command: Command) => command.runsInScripts && !command.has("no_multi");
  return {
    name,
    leave: leaving(client),
    applies: (command, state) =>
      (state.isNormal || isAllowed(command)) && (!declaresKeys || command.keys.length > 0) &&
      // A replica redirects every script that declares keys and may write.
      !(declaresKeys && state.name === "replica" && !command.isWrite),
    override: (command, _, outcome) => isAllowed(command) ? outcome : "not allowed here",
    async send({ words, keys }, enterState) {
      enterState();
      // A script cannot ask XREAD to block.
      const block = words.indexOf("BLOCK");
      if (block >= 0) words = words.toSpliced(block, 2);
      const declared = declaresKeys ? keys.map(({ name }) => name) : [];
      return errorOf(
        await client.command("EVAL", CALL_SCRIPT, String(declared.length), ...declared, ...words),
      );
    },
  };
}

async function openSocket({ http }: MatrixServer) {
  const listener = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    (request, client) => http.service.handle(request, client),
  );
  let socket: WebSocket, hasLeft = false;
  const connect = async () => {
    socket = new WebSocket(`ws://127.0.0.1:${listener.addr.port}/ws`);
    await new Promise((resolve) => socket.onopen = resolve);
    assert.equal(await send(["AUTH", USER, "any"]), null);
  };
  const send = (command: string[]) =>
    new Promise<string | null>((resolve) => {
      if (socket.readyState === WebSocket.CLOSED) return resolve(reconnect(command));
      socket.onmessage = ({ data }) => {
        // Otherwise a close after the reply would reconnect during the next command.
        socket.onmessage = socket.onclose = null;
        resolve(JSON.parse(data).error ?? null);
      };
      // A primary that becomes a replica disconnects its clients.
      socket.onclose = () => resolve(reconnect(command));
      if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify({ command }));
    });
  const reconnect = async (command: string[]): Promise<string | null> => {
    const isRepeated = !hasLeft;
    hasLeft = false;
    await connect();
    return isRepeated ? send(command) : null;
  };
  const leave = () => {
    hasLeft = true;
    socket.close();
  };
  await connect();
  const close = async () => {
    socket.close();
    if (socket.readyState !== WebSocket.CLOSED) {
      await new Promise((resolve) => socket.onclose = resolve);
    }
    http.service.stop();
    await listener.shutdown();
    await turn();
  };
  return { send, leave, close };
}
