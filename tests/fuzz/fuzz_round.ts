// One round of fuzzing: random commands against a fresh engine with a WAL, and the invariants that
// they must keep.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import {
  encodeCommands,
  EngineClient,
  errorOf,
  parseReplies,
} from "../support/engine/engine_client.ts";
import { ReplayedPath } from "../support/engine/replayed_path.ts";
import type { Reply } from "../support/clients/reply_parser.ts";
import { creationOf, KEY_TYPES, type KeyType } from "../support/data/sample_calls.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { KEYS_PER_TYPE, RandomCalls } from "./random_calls.ts";

const FLAGS = [
  ...["--maxmemory", "48mb", "--maxmemory-policy", "noeviction", "--max-value-bytes", "1mb"],
  ...["--enable-debug-command", "yes"],
];
const RING_BYTES = 2 ** 24;
const COMMANDS_PER_CHECK = 10_000;
const COMMANDS_PER_RULES = 300;
const BYSTANDER_DATABASE = "7";
const BYSTANDERS_PER_TYPE = 30;
const TYPES = Object.keys(KEY_TYPES) as KeyType[];
const KEYS = keysOfEachType("", KEYS_PER_TYPE);
const CALL_SCRIPT = "return redis.pcall(unpack(ARGV))";

const RULE_OPTIONS = [
  "persist=no",
  "persist=no max-age=20s",
  "max-age=30s",
  "max-age=10m soft-ttl=1s coalesce=1s",
  "field-ttl=5s max-age=1m",
  "evict=no",
];

/**
 * With `hasRules`, cache rules come and go. Runs `count` commands. Throws at the first violation,
 * naming the seed and the last command.
 */
export async function fuzzRound(seed: number, count: number, hasRules = false): Promise<void> {
  const round = new FuzzRound(seed);
  let done = 0;
  try {
    await round.createBystanders();
    while (done < count) {
      if (hasRules && done % COMMANDS_PER_RULES === 0) round.changeRules();
      await round.runOne();
      if (++done % COMMANDS_PER_CHECK === 0 || done === count) await round.checkStore();
    }
    if (hasRules) round.snapshotWhileWriting();
    round.checkRestart();
  } catch (cause) {
    throw new Error(`seed ${seed}, after ${done} commands, at ${round.lastCall}`, { cause });
  }
}

/** An exception in a handler is thrown by the engine's log, which `EnginePath` provides. */
class FuzzRound {
  readonly #calls: RandomCalls;
  readonly #replayed = new ReplayedPath(FLAGS, RING_BYTES);
  readonly #clock = this.#replayed.path.clock;
  readonly #engine = this.#replayed.path.engine;
  readonly #client = this.#connect();
  readonly #other = this.#connect();
  readonly #bystander = this.#connect();
  readonly #bystanderKeys = keysOfEachType("bystander:", BYSTANDERS_PER_TYPE);
  #bystanderValues: Reply[] = [];
  #call: readonly string[] = [];
  #pathName = "";

  constructor(seed: number) {
    this.#calls = new RandomCalls(randomFrom(seed));
  }

  get lastCall(): string {
    const shown = this.#call.slice(0, 30).map((word) =>
      JSON.stringify(word.slice(0, 80)) + (word.length > 80 ? `(${word.length} bytes)` : "")
    );
    return `${shown.join(" ")} (${this.#call.length} words, ${this.#pathName})`;
  }

  async createBystanders(): Promise<void> {
    await this.#bystander.command("SELECT", BYSTANDER_DATABASE);
    await this.#bystander.pipeline(this.#bystanderKeys.flatMap((key) => creationOf(...key)));
    this.#bystanderValues = await this.#dumpBystanders();
  }

  changeRules(): void {
    const calls = this.#calls, ruled = KEYS.filter(() => !calls.oneIn(3));
    const rules = ruled.map(([, name]) => `${name}* ${calls.pick(RULE_OPTIONS)}`).join(" ");
    assert.equal(this.#engine.services.settings.setCacheRules(rules), null);
  }

  snapshotWhileWriting(): void {
    this.#replayed.snapshot(() => {
      this.#replayed.run(encodeCommands(creationOf(...this.#calls.pick(KEYS))));
    });
  }

  async runOne(): Promise<void> {
    const calls = this.#calls;
    if (calls.oneIn(4)) this.#clock.advance(calls.pick([1, 1, 10, 900]));
    if (calls.oneIn(10)) {
      const [type, name] = calls.pick(KEYS);
      const removal = calls.oneIn(4) ? [["DEL", name]] : [];
      await this.#other.pipeline([...removal, ...creationOf(type, name)]);
    }
    this.#call = calls.next();
    const [name, send] = calls.pick(this.#paths);
    this.#pathName = name;
    await this.#unblocking(send(this.#call));
    assert.ok(!this.#engine.store.isMutating, "a mutation was left open");
    this.#replayed.write();
  }

  /** Each way to send a command checks that exactly one well-formed reply comes back. */
  readonly #paths = Object.entries<(call: readonly string[]) => Promise<unknown>>({
    RESP2: (call) => this.#expectReplies([["HELLO", "2"], call]),
    RESP3: (call) => this.#expectReplies([["HELLO", "3"], call]),
    pipeline: (call) => this.#expectReplies([["GET", "string0"], call, ["INCR", "string1"]]),
    MULTI: (call) => this.#inTransaction(this.#client, call),
    script: (call) => this.#expectReplies([["EVAL", CALL_SCRIPT, "0", ...call]]),
    JSON: async (call) => {
      const reply = JSON.parse(await this.#client.json(call));
      assert.match(Object.keys(reply).join(), /^(?:result|error)$/);
    },
    text: async (call) => {
      const line = call.join(" ");
      const isPlain = line.length < 60_000 && call.every((word) => /^[!#-&(-~]+$/.test(word));
      if (!isPlain) return this.#expectReplies([call]);
      const reply = Buffer.from(await this.#client.send(`${line}\n`)).toString("latin1");
      // A value may contain line ends, an error may not.
      assert.match(reply, reply.startsWith("ERROR") ? /^[^\n]*\n$/ : /\n$/);
    },
  });

  async #expectReplies(commands: readonly (readonly string[])[]): Promise<void> {
    const replies = parseReplies(await this.#client.send(encodeCommands(commands)));
    assert.equal(replies.length, commands.length, "the number of replies");
  }

  async #inTransaction(client: EngineClient, call: readonly string[]): Promise<void> {
    const replies = await client.pipeline([["MULTI"], call, ["EXEC"]]);
    assert.equal(replies.length, 3, "the number of replies");
    const [, queued, result] = replies;
    if (Array.isArray(result) && errorOf(queued) === null) assert.equal(result.length, 1);
  }

  /** If the command blocks, another client creates keys that may wake it, and then unblocks it. */
  async #unblocking(reply: Promise<unknown>): Promise<void> {
    let isDone = false;
    const done = reply.finally(() => isDone = true), { session } = this.#client;
    for (let turns = 0; !isDone; turns++) {
      await Promise.race([done, turns < 20 ? null : new Promise((wake) => setTimeout(wake, 0))]);
      if (isDone || !session.isWaiting) continue;
      const [type, name] = this.#calls.pick(KEYS);
      await this.#other.pipeline(creationOf(type, name));
      await this.#other.command("CLIENT", "UNBLOCK", String(session.id));
    }
    await done;
  }

  async checkStore(): Promise<void> {
    checkInvariants(this.#engine.store);
    assert.deepEqual(await this.#dumpBystanders(), this.#bystanderValues, "bystander keys changed");
  }

  /**
   * Recovery from the WAL must produce the same data. This ends the round, because it expires keys
   * unlogged.
   */
  checkRestart(): void {
    const { store } = this.#engine,
      recovered = this.#replayed.replayed(1, this.#clock.nowMs).split("\n");
    for (const shard of store.shards) store.sweepAll(shard, this.#clock.nowMs);
    const live = this.#replayed.state.split("\n");
    const different = new Set(live).symmetricDifference(new Set(recovered));
    assert.deepEqual([...different].map((line) => line.slice(0, 300)), [], "data after a restart");
  }

  #dumpBystanders(): Promise<Reply[]> {
    return this.#bystander.pipeline(
      this.#bystanderKeys.flatMap(([, name]) => [["DUMP", name], ["PTTL", name]]),
    );
  }

  #connect(): EngineClient {
    const client = new EngineClient(this.#engine, () => this.#replayed.write());
    this.#engine.services.sessions.set(client.session.id, client.session);
    return client;
  }
}

function keysOfEachType(prefix: string, count: number): [KeyType, string][] {
  return TYPES.flatMap((type) =>
    Array.from({ length: count }, (_, i): [KeyType, string] => [type, `${prefix}${type}${i}`])
  );
}
