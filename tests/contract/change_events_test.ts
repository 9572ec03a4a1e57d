// The events that change listeners receive, compared with redis-server's keyspace notifications.
import assert from "node:assert/strict";
import { COMMANDS } from "../../src/commands/table.ts";
import type { ChangeListener } from "../../src/store/store.ts";
import { EnginePath } from "../support/engine/engine_path.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, encodeCommand, type RespClient } from "../support/clients/resp_client.ts";
import { type Call, CALL_GROUPS, wordsOf } from "./redis_calls.ts";
import { listen } from "../support/store/store_listeners.ts";

const WRITES = new Set(
  COMMANDS.all.filter((each) => each.isWrite && !each.needsLua).map(({ name }) =>
    name.split("|")[0]
  ),
);
/** Commands that change whole databases, or nothing that a reader of the key can see. */
const WITHOUT_EVENTS = ["flushall", "flushdb", "swapdb", "xack", "xcfgset", "xidmprecord", "xnack"];
/** Not in Redis; `change_listener_test.ts` has their events. */
const NOT_IN_REDIS = ["delete", "delifeq", "delprefix", "himport", "hsetrows", "lease", "put"];
/** Commands of Redis's modules, which the reference server does not load, and those of tables. */
const OF_MODULE = /^(?:ft|json|table)\./;
/** Calls that find nothing and block briefly. */
const WAITS = /^B.* (?:0\.001|1e-3)\b/;
const MARK = "call-done";
const latin1 = new TextDecoder("latin1");

/** Records events as `event database key`, in order. */
class Heard implements ChangeListener {
  events: string[] = [];

  /** `databases` returns the mapping of database numbers, which SWAPDB changes. */
  constructor(readonly databases: () => Uint8Array) {}

  changed(event: string, database: number, key: Uint8Array): void {
    this.events.push(
      `${event} ${this.databases().indexOf(database)} ${latin1.decode(key.slice())}`,
    );
  }

  replaced(): void {}

  unlocked(): void {}

  take(): string[] {
    return this.events.splice(0);
  }
}

function listenTo({ engine }: EnginePath): Heard {
  const heard = new Heard(() => engine.services.settings.databaseTable());
  listen(engine.store, heard);
  return heard;
}

function nameOf(call: Call): string {
  return latin1.decode(wordsOf(call)[0]).toLowerCase();
}

/** Runs the calls on redis-server, and returns the events of each. */
async function publishedFor(
  client: RespClient,
  subscriber: RespClient,
  calls: readonly Call[],
): Promise<string[][]> {
  const sent = client.pipeline(calls.flatMap((call) => [wordsOf(call), ["PUBLISH", MARK, ""]]));
  const events: string[][] = [];
  for (let heard: string[] = []; events.length < calls.length;) {
    const message = await subscriber.reply() as Uint8Array[];
    const [channel, content] = message.slice(-2).map((each) => latin1.decode(each));
    const found = /^__keyevent@(\d+)__:(.*)$/.exec(channel);
    // The timing of expiry is up to the server, so those events belong to no call.
    if (found !== null && found[2] !== "expired") heard.push(`${found[2]} ${found[1]} ${content}`);
    if (found !== null) continue;
    events.push(heard);
    heard = [];
  }
  await sent;
  return events;
}

Deno.test({
  name: "a listener receives the same events as redis-server publishes, in the same order",
  ...needsReference(),
  fn: async () => {
    await using redis = await startReference();
    using client = await connect(redis.port);
    using subscriber = await connect(redis.port);
    await client.command("CONFIG", "SET", "notify-keyspace-events", "AKE");
    await subscriber.command("PSUBSCRIBE", "__keyevent@*");
    await subscriber.command("SUBSCRIBE", MARK);
    const path = new EnginePath(), heard = listenTo(path), told = new Set<string>();
    const wrong: string[] = [];
    for (const [group, all] of Object.entries(CALL_GROUPS)) {
      const calls = ["FLUSHALL", "SELECT 0"].concat(
        all.filter((call) => WRITES.has(nameOf(call)) || nameOf(call) === "select")
          .filter((call) => !WAITS.test(call)),
      );
      const expected = await publishedFor(client, subscriber, calls);
      for (const [i, call] of calls.entries()) {
        path.longReplies(encodeCommand(wordsOf(call)));
        const actual = heard.take().filter((event) => !event.startsWith("expired "));
        if (actual.length > 0) told.add(nameOf(call));
        if (`${actual}` === `${expected[i]}`) continue;
        wrong.push(`${group} ${i} ${call}\n  redis  ${expected[i]}\n  mayfly ${actual}`);
      }
    }
    assert.equal(wrong.length, 0, `${wrong.length} differ\n${wrong.join("\n")}`);
    const untold = [...WRITES].filter((name) => !told.has(name) && !OF_MODULE.test(name));
    assert.deepEqual(untold.sort(), [...WITHOUT_EVENTS, ...NOT_IN_REDIS].sort());
  },
});
