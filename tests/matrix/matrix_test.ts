// suite: long
// Every command, through every entry path, in every state: the outcome must be the same on all paths.
import assert from "node:assert/strict";
import type { Command } from "../../src/commands/command.ts";
import { COMMANDS } from "../../src/commands/table.ts";
import { findArguments } from "../../src/protocol/key_spec.ts";
import { invocationOf } from "../support/engine/invocation.ts";
import { turn } from "../support/engine/node_pair.ts";
import { replaceHandlers } from "../support/faults/replaced_handlers.ts";
import { creationOf, sampleCall } from "../support/data/sample_calls.ts";
import { type EntryPath, openEntryPaths } from "./entry_paths.ts";
import { MatrixServer } from "./matrix_server.ts";
import { type Call, ERROR_PATTERNS, type State, STATES, storable } from "./states.ts";

const TESTED = COMMANDS.all.filter(({ subcommands, arity }) =>
  subcommands === null || arity === -1
);
/** The handlers of these groups act on the server or the connection. The matrix checks only that they are reached. */
const NOT_RUN = /^(?:connection|server|cluster|transactions|pubsub|scripting|search)$/;
/** These samples reach their handler, which rejects them: they need a binary payload, an LFU policy, a fieldset or a table. */
const HANDLER_ERRORS =
  /^(?:ERR )?(?:DUMP payload version|An LFU maxmemory policy|no such fieldset|a table's|a version's ID|tables need|TABLE\._(?:SHARD|FILES) is)/;
const DEADLINE_MS = 30_000;
const FAILURES_SHOWN_MAX = 40;

/** Records whether the command's handler is reached. */
class HandlerProbe implements Disposable {
  isReached = false;
  isReachedInPause = false;
  readonly #replaced: Disposable;

  constructor(command: Command, isOwnCall: () => boolean, server: MatrixServer) {
    const { run, begin, prepare } = command, { group } = command.definition;
    // WAIT needs a replication log, and is an error on a replica.
    const isRun = !NOT_RUN.test(group) && !command.has("asks_workers") && command.name !== "wait";
    const probed = <Handler>(handler: Handler): Handler =>
      (handler && ((c: Parameters<Command["run"]>[0], keys: number) => {
        if (isOwnCall()) this.isReached = true;
        if (isOwnCall() && server.isPaused) this.isReachedInPause = true;
        if (isOwnCall() && !isRun) return c.reply.ok();
        return (handler as NonNullable<Command["begin"]>)(c, keys);
      })) as Handler;
    this.#replaced = replaceHandlers(command, {
      run: probed(run),
      begin: probed(begin),
      prepare: probed(prepare),
    });
  }

  [Symbol.dispose](): void {
    this.#replaced[Symbol.dispose]();
  }
}

/** Returns what is wrong with one cell, or null. */
async function checkCell(
  server: MatrixServer,
  command: Command,
  state: State,
  path: EntryPath,
  call: Call,
): Promise<string | null> {
  const expected = path.override?.(command, state, call.outcome) ?? call.outcome;
  await server.reset(storable(call.keys).map(({ name }) => name));
  await state.prepare(server, command);
  if (!path.startsEmpty && expected === "runs") {
    await server.run(storable(call.keys).flatMap(({ type, name }) => creationOf(type, name)));
  }
  // The script paths use EVAL themselves.
  let isOwnCall = !(command.name === "eval" && path.name.startsWith("script"));
  using probe = new HandlerProbe(command, () => isOwnCall, server);
  let entered: void | Promise<void> = undefined;
  const sent = path.send(call, () => {
    entered = state.enter(server, command, path.leave);
    probe.isReached = false;
  });
  if (expected === "never runs") {
    await sent.catch(() => {});
    await entered;
    await turn();
    return probe.isReached ? "the handler ran after the client had left" : null;
  }
  const error = await sent;
  isOwnCall = false;
  server.unpause();
  await entered;
  if (probe.isReachedInPause) return "the handler ran during the pause";
  if (expected !== "runs") {
    if (error === null || !ERROR_PATTERNS[expected].test(error)) return `${error}, not ${expected}`;
    // A pipeline and a blocked client's writer may use the same command for other keys.
    const isShared = path.name === "pipeline" || path.startsEmpty;
    return probe.isReached && !isShared ? "the handler ran before the rejection" : null;
  }
  if (error !== null && !HANDLER_ERRORS.test(error) && !state.handlerErrors?.test(error)) {
    return error;
  }
  return probe.isReached ? null : "the handler was not reached";
}

/** Names the cell if it never replies. */
function withDeadline<Result>(task: Promise<Result>, cell: string): Promise<Result> {
  const { promise, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new Error(`${cell} has no reply`)), DEADLINE_MS);
  return Promise.race([task, promise]).finally(() => clearTimeout(timer));
}

Deno.test("every command has a sample call, in which the key finder finds exactly the keys", () => {
  const wrong = TESTED.filter((command) => {
    const words = sampleCall(command);
    const { batch, argCount } = invocationOf(
      words.map((word) => typeof word === "string" ? word : "k"),
    );
    const { count, positions } = findArguments(command.keySpecs, batch, 0, argCount);
    const keys = words.flatMap((word, position) => typeof word === "string" ? [] : [position]);
    return !command.hasArity(argCount) || `${positions.slice(0, count).sort()}` !== `${keys}` ||
      keys.length === 0 && command.keySpecs.length > 0;
  });
  assert.deepEqual(
    wrong.map(({ name }) => name),
    [],
    "these need a row in EXAMPLE_ARGUMENTS",
  );
});

for (const state of STATES) {
  Deno.test({
    name: `every command has the same outcome on every entry path: ${state.name}`,
    // The nodes' inbox readers wait for ever.
    sanitizeOps: false,
    sanitizeResources: false,
    async fn() {
      const server = new MatrixServer(state.flags), failures: string[] = [];
      await using paths = await openEntryPaths(server);
      let cells = 0;
      for (const command of TESTED) {
        for (const call of state.calls(command)) {
          for (const path of paths.all) {
            if (path.applies?.(command, state) === false) continue;
            const cell = `${call.words.join(" ").slice(0, 100)} [${path.name}]`;
            const failure = await withDeadline(checkCell(server, command, state, path, call), cell);
            if (failure !== null) failures.push(`${cell}: ${failure}`);
            cells++;
          }
        }
      }
      console.log(`${cells} cells`);
      assert.ok(cells > 0);
      const shown = failures.slice(0, FAILURES_SHOWN_MAX).join("\n");
      assert.equal(failures.length, 0, `${failures.length} cells fail:\n${shown}`);
    },
  });
}
