// The two shortcuts that admit a pipeline's next command accept none that `admit()` refuses.
import assert from "node:assert/strict";
import type { Command } from "../../../src/commands/command.ts";
import { CHANGE, READ } from "../../../src/commands/command_definition.ts";
import { CommandContext } from "../../../src/commands/context/context.ts";
import { COMMANDS } from "../../../src/commands/table.ts";
import { Admission } from "../../../src/engine/admission.ts";
import { FROM_CLIENT } from "../../../src/engine/entry_path.ts";
import { LookAhead } from "../../../src/engine/look_ahead.ts";
import { MemoryReservation } from "../../../src/engine/memory_reservation.ts";
import type { Decision } from "../../../src/engine/router.ts";
import { type ParseLimits, RequestBatch, STYLE_TEXT } from "../../../src/protocol/request_batch.ts";
import { INLINE_REPLY_AUTO, parseRequests } from "../../../src/protocol/request_parser.ts";
import { sampleCall } from "../../support/data/sample_calls.ts";
import { createUsers, EnginePath } from "../../support/engine/engine_path.ts";
import { SEED } from "../../support/seed.ts";
import fc from "../../support/seeded_fast_check.ts";

const RUNS_PER_COMMAND = 40;
const FLAGS = [
  ["--max-key-bytes", "100"],
  ["--max-key-bytes", "100", "--enable-debug-command", "yes"],
  ["--text-dialect", "hld"],
];
const USERS: Readonly<Record<string, string>> = {
  all: "allkeys allchannels +@all",
  keys: "~own* &own* +@all",
  reader: "%R~* %W~own* allchannels +@all",
  commands: "allkeys allchannels +@all -@hash -@slow -get -client|id",
  selector: "~own* +@read +@connection (~other* +@write)",
};
const users = createUsers(
  Object.entries(USERS).map(([name, rules]) => `user ${name} on nopass ${rules}\n`).join(""),
);
/** The long ones exceed the limit of a key, of the text dialect, and of any name. */
const WORDS = ["own", "other", "1", "own".repeat(40), "own".repeat(100), "own".repeat(12_000)];
const REASONS: Readonly<Record<string, RegExp>> = {
  arity: /wrong number of arguments/,
  permissions: /^NOPERM /,
  protection: /DEBUG command not allowed/,
  key: /key is too long/,
  name: /name is too long/,
  text: /--text-dialect/,
};
const LIMITS: ParseLimits = {
  bulkBytesMax: 2 ** 20,
  argumentsMax: 1024,
  inlineBytesMax: 2 ** 20,
  outOfLineBytesMin: 2 ** 20,
  inlineReply: INLINE_REPLY_AUTO,
  authenticated: true,
};

type CaseOf<Cases> = Cases extends fc.Arbitrary<infer Case> ? Case : never;

/** A worker's admission, without the engine that would run the commands. */
class Gate {
  readonly admission: Admission;
  readonly ahead: LookAhead;
  readonly #context: CommandContext;
  readonly #bytes: Uint8Array<ArrayBuffer> = new Uint8Array(2 ** 19);

  constructor(flags: readonly string[]) {
    const { engine, session } = new EnginePath(null, flags);
    const { store, services, metrics } = engine;
    const c = new CommandContext(store, services, null, engine);
    this.#context = c;
    this.admission = new Admission(c, null, new MemoryReservation(c, null, metrics), null);
    this.ahead = new LookAhead(store);
    c.session = session;
    c.batch = new RequestBatch();
  }

  receive(text: string, user: string, readsTtlWithValue: boolean): void {
    const { batch, session } = this.#context;
    const { written } = new TextEncoder().encodeInto(text, this.#bytes);
    Object.assign(session, { permissions: users.permissionsOf(user), readsTtlWithValue });
    batch.reset(this.#bytes, new DataView(this.#bytes.buffer));
    assert.equal(parseRequests(batch, 0, written, LIMITS), written);
    this.ahead.pass(batch, 0, 0);
    this.admission.begin();
  }

  /** Loads a command of the batch as the engine does, and admits it. */
  admit(index: number): { command: Command; argCount: number; decision: Decision } {
    const c = this.#context;
    const { commandArg, commandStyle } = c.batch;
    c.first = commandArg[index];
    c.argCount = commandArg[index + 1] - c.first;
    c.isText = commandStyle[index] === STYLE_TEXT;
    const command = COMMANDS.all[this.ahead.numberOf[index]] ?? null;
    return { command, argCount: c.argCount, decision: this.admission.admit(command, FROM_CLIENT) };
  }
}

function wordsOf(command: Command): string[] {
  return sampleCall(command).map((word) => typeof word === "string" ? word : "own");
}

/** A valid call with some arguments replaced, and perhaps one or two added or removed. */
function variantsOf(valid: readonly string[]): fc.Arbitrary<string[]> {
  const word = fc.constantFrom(...WORDS);
  const edits = fc.array(fc.tuple(fc.nat(), word), { maxLength: 2 });
  const added = fc.constantFrom(0, 0, 0, -1, -2, 1, 2);
  return fc.tuple(edits, added, word).map(([replacements, addedCount, last]) => {
    const words = [...valid, last, last].slice(0, Math.max(1, valid.length + addedCount));
    for (const [at, text] of words.length > 1 ? replacements : []) {
      words[1 + at % (words.length - 1)] = text;
    }
    return words;
  });
}

function lineOf(words: readonly string[], end: string): string {
  return words.map((word, i) => i > 0 && /[\s"']/.test(word) ? JSON.stringify(word) : word).join(
    " ",
  ) + end;
}

Deno.test("after an admitted command, no shortcut accepts one that admit() refuses", () => {
  const gates = FLAGS.map((flags) => new Gate(flags));
  const seen = new Set<string>();
  const ends = fc.constantFrom(["\r\n", "\r\n"], ["\n", "\n"], ["\r\n", "\n"]);
  for (const tested of COMMANDS.all.filter(({ subcommands }) => subcommands === null)) {
    const valid = wordsOf(tested);
    const cases = fc.record({
      gate: fc.nat(gates.length - 1),
      user: fc.constantFrom(...Object.keys(USERS)),
      readsTtlWithValue: fc.boolean(),
      first: fc.constantFrom(valid, ["strlen", "own"], ["set", "own", "1"]),
      second: variantsOf(valid),
      ends,
    });
    const holds = fc.property(cases, ({ first, second, ends, user, ...more }) => {
      const gate = gates[more.gate];
      const { admission } = gate;
      gate.receive(lineOf(first, ends[0]) + lineOf(second, ends[1]), user, more.readsTtlWithValue);
      const { command, argCount, decision } = gate.admit(0);
      if (decision !== null) return;
      const isGrouped = admission.allowsGroups &&
        [READ, CHANGE].includes(command.kindFor(argCount));
      const accepted = {
        admitNext: isGrouped && admission.admitNext(command, gate.ahead.numberOf, 1) !== null,
        followingCommands: [...admission.followingCommands()].length > 0,
      };
      const refusal = gate.admit(1).decision;
      for (const [shortcut, isAccepted] of Object.entries(accepted)) {
        if (!isAccepted) continue;
        assert.notEqual(typeof refusal, "string", `${shortcut}() has accepted: ${refusal}`);
        seen.add(shortcut);
      }
      for (const [reason, error] of Object.entries(REASONS)) {
        if (error.test(`${refusal}`)) seen.add(reason);
      }
    });
    // Few commands limit a name, so chance may never make one too long.
    const examples = valid.slice(1).map((_, i): [CaseOf<typeof cases>] => [{
      gate: 0,
      user: "all",
      readsTtlWithValue: false,
      first: valid,
      second: valid.with(i + 1, WORDS.at(-1)!),
      ends: ["\r\n", "\r\n"],
    }]);
    const numRuns = RUNS_PER_COMMAND + examples.length;
    fc.assert(holds, { numRuns, examples, seed: SEED + tested.number });
  }
  assert.deepEqual(seen, new Set(["admitNext", "followingCommands", ...Object.keys(REASONS)]));
});
