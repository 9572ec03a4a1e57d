// suite: long
// Arguments parse as in Redis 8.8: the limits of every numeric argument, the forms of script headers,
// and the forms of ACL rules.
import assert from "node:assert/strict";
import type { CommandArgument } from "../../src/commands/command_syntax.ts";
import { SEED } from "../support/seed.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { startServer } from "../support/servers/server.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { documentedCommands } from "./documented_commands.ts";
import { CallGenerator, DATA_GROUPS, KEYS, NOT_GENERATED } from "./generated_calls.ts";
import { isEquivalent, KNOWN_DIFFERENCES } from "./generated_differences.ts";
import { type Observation, ObservedServer, type Step } from "./observed_server.ts";
import { startStopwatch } from "./timed_replies.ts";
import { isUnsupported } from "./unsupported.ts";

const words = (text: string) => text.split(" ");
const MARK = "<number>";
const CALLS_PER_COMMAND = 40;
const INTEGERS = [31n, 32n, 53n, 62n, 63n, 64n]
  .flatMap((bits) => [2n ** bits - 1n, 2n ** bits, -(2n ** bits), -(2n ** bits) - 1n]).map(String);
const DOUBLES = words(
  "1.7976931348623157e308 1e309 -1e309 5e-324 1e-400 0x1p4 infinity -0 .5 5.",
);
/** Arguments that COMMAND DOCS types as strings, and commands that are not generated. */
const TEMPLATES = [
  ...words(
    "SCAN_0_COUNT_N XTRIM_stream0_MAXLEN_N XADD_stream0_MAXLEN_~_N_*_a_1 XRANGE_stream0_N_+",
  ),
  ...words("XCLAIM_stream0_g_b_N_1-1 XAUTOCLAIM_stream0_g_b_N_0 LPOS_list0_a_RANK_N SELECT_N"),
  ...words("SWAPDB_0_N EVAL_return_N FCALL_f_N SLOWLOG_GET_N ACL_LOG_N ACL_GENPASS_N HELLO_N"),
  ...words("CLIENT_KILL_ID_N CLIENT_KILL_MAXAGE_N CLIENT_UNBLOCK_N CLIENT_LIST_ID_N WAIT_0_N"),
  ...words("CLIENT_TRACKING_ON_REDIRECT_N WAITAOF_0_0_N MEMORY_USAGE_none_SAMPLES_N WAITAOF_N_0_1"),
  ...words("XINFO_STREAM_stream0_FULL_COUNT_N INCRBY_string0_N DECRBY_string0_N"),
].map((template) => template.split("_").map((word) => word === "N" ? MARK : word));

/** Whether Redis would allocate hundreds of megabytes, or reply with billions of elements. */
function isTooLarge([name]: readonly string[], limit: string): boolean {
  if (/^[shz]rand/.test(name)) return BigInt(limit) < 0n && BigInt(limit) > -(2n ** 63n);
  return /^(?:setbit|bitfield)$/.test(name) && /^(?:2147|4294967295)/.test(limit);
}

/** Calls whose difference is a fault of Redis, or a timeout that only Redis finds too long. */
function isExcepted([name, ...args]: readonly string[], { reply }: Observation): boolean {
  return /Insufficient memory|timeout is out of range/.test(JSON.stringify(reply)) ||
    // Redis truncates the index to 32 bits, and reads a cursor below −2^63 as unsigned.
    name === "lset" && !isError({ reply }) ||
    /scan$/.test(name) && /^-\d{19,}$/.test(args[+(name !== "scan")]);
}

/** Marks one numeric argument in each call. */
class MarkingGenerator extends CallGenerator {
  marked: CommandArgument | null = null;

  override value(argument: CommandArgument): string {
    const isNumeric = /^(?:integer|double|unix-time)$/.test(argument.type);
    if (!isNumeric || this.marked !== null || this.random.below(2) === 0) {
      return super.value(argument);
    }
    this.marked = argument;
    return MARK;
  }
}

const isError = ({ reply }: Pick<Observation, "reply">) =>
  JSON.stringify(reply).includes('"ErrorReply"');

/** Runs each case on both servers, and describes those whose last call differs. */
async function differences(
  servers: readonly ObservedServer[],
  cases: readonly (readonly string[])[][],
  isSame = isEquivalent,
): Promise<string[]> {
  const steps = cases.flat().map((call): Step => ({
    call,
    // In a transaction nothing blocks.
    path: call[0] === "client" ? "direct" : "multi",
  }));
  const stopwatch = startStopwatch();
  const [expected, actual] = await Promise.all(servers.map((server) => server.run(steps)));
  const elapsedMs = stopwatch();
  let at = -1;
  return cases.flatMap((calls) => {
    const call = calls.at(-1)!,
      [wanted, found] = [expected, actual].map((all) => all[at + calls.length]);
    at += calls.length;
    if (isSame(call, wanted, found, elapsedMs) || isExcepted(call, wanted)) return [];
    if (KNOWN_DIFFERENCES.some(({ explains }) => explains(call, wanted, found, [], elapsedMs))) {
      return [];
    }
    const [theirs, ours] = [wanted, found].map((each) => JSON.stringify(each.reply).slice(0, 150));
    return [`${JSON.stringify(calls.slice(-2))}\n  redis  ${theirs}\n  mayfly ${ours}`];
  });
}

const HEADERS = [
  ...[
    "",
    " ",
    "\t",
    "\r",
    " flags=",
    " flags=,",
    " flags=no-writes,",
    " flags=no-writes flags=allow-oom",
  ],
  ...[' flags="no-writes"', " 'flags=no-writes'", ' "flags=no-writes', ' "flags"=no-writes', ' ""'],
  ...[
    " FLAGS=no-writes",
    " flags=NO-WRITES",
    " flags",
    " flags = no-writes",
    " x=1",
    "x",
    " name=a",
  ],
  ...[' flags="no-\\x77rites"', " flags=no-writes,no-writes", " flags=allow-stale,no-cluster"],
].map((options) => `#!lua${options}`).concat("#! lua", "#!LUA", "#!", " #!lua", '#!"lua"', "#!js");
const LIBRARY_HEADERS = [
  ...[" name=a", ' name="a"', " 'name=a'", ' "name=a', " NAME=a", " name=", " name=a name=a", ""],
  ...[" name=a\r", "\tname=a ", " name=a-b", " name=a flags=no-writes", ' name="a b"'],
].map((options) => `#!lua${options}`).concat(
  "#!LUA name=a",
  "#! lua name=a",
  '#!"lua" name=a',
  "#!",
);
const RULES = [
  ...words(
    "%RW %R %W %rw %WR %RW~ %R~ % %~ %~a %X~a %RX %RWa ~ ~~ %R~* %W~* %WR~* & &&",
  ),
  ...words("+ - +@ -@ +GET +@READ +get| +|get +get|a +config|get +config|x +config|get|a -get|a"),
  ...words(
    "+select|0 -select|0 +client|kill|id -@all +@ALL ALLKEYS NoCommands ON Off RESET nopass",
  ),
  ...words("> < # ! >a <a #abc sanitize-payload skip-sanitize-payload clearselectors () (~a) ( )"),
  ...words(
    "(+get) (on) (>a) (%RW) ((~a)) (reset) (allkeys) resetpass resetchannels +sync +replconf",
  ),
  ...[
    "",
    " ",
    "~a b",
    "&a b",
    "~a\tb",
    "~a\0",
    "( ~a +get )",
    "(~a  +get)",
    '(~"a b")',
    "+get ",
    " on",
  ],
  ...["a", "A", "g"].map((digit) => `#${digit.repeat(64)}`),
  `!${"a".repeat(64)}`,
];

Deno.test({
  name: "numeric limits, script headers and ACL rules parse as in Redis",
  ...needsReference(),
  async fn(t) {
    await using redis = await startReference();
    await using mayfly = await startServer({ workers: 1 });
    using theirs = await ObservedServer.open(redis.port),
      ours = await ObservedServer.open(mayfly.port);
    const servers = [theirs, ours], random = randomFrom(SEED);
    const assertNone = (found: string[]) => assert.equal(found.length, 0, `\n${found.join("\n")}`);

    await t.step("the limits of every numeric argument", async () => {
      const commands = [...(await documentedCommands(redis.port)).values()].filter((
        { name, group },
      ) => DATA_GROUPS.includes(group) && !NOT_GENERATED.test(name) && !isUnsupported(name));
      const fixtures = new CallGenerator(commands, random).setUp();
      const caseOf = (call: readonly string[], limit: string) => [
        ["DEL", ...KEYS.filter((key) => call.includes(key)), "none"],
        ...fixtures.filter((each) =>
          each.some((word) => KEYS.includes(word) && call.includes(word))
        ),
        call.map((word) => word === MARK ? limit : word),
      ];
      const found: string[] = [];
      await differences(servers, [[words("CONFIG SET slowlog-max-len 0"), words("SLOWLOG RESET")]]);
      const compare = async (call: readonly string[], limits: readonly string[]) => {
        const cases = limits.filter((limit) => !isTooLarge(call, limit)).map((limit) =>
          caseOf(call, limit)
        );
        found.push(...(await differences(servers, cases)).slice(0, 2));
      };
      for (const command of commands) {
        const generator = new MarkingGenerator([command], random), seen = new Set<unknown>();
        const marked = Array.from({ length: CALLS_PER_COMMAND }, () => {
          generator.marked = null;
          return {
            call: generator.sequence(1)[0],
            argument: generator.marked as CommandArgument | null,
          };
        }).filter(({ call }) => call.includes(MARK) && !call.includes("2147483648"));
        // Only a call that is valid otherwise reaches the argument's range check.
        const probes = marked.map(({ call }) => caseOf(call, "1"));
        const replies = await theirs.run(probes.flat().map((call) => ({ call, path: "multi" })));
        let at = -1;
        for (const [i, { call, argument }] of marked.entries()) {
          if (isError(replies[at += probes[i].length]) || seen.has(argument)) continue;
          seen.add(argument);
          await compare(
            call,
            argument!.type === "double" ? [...DOUBLES, ...INTEGERS.slice(-8)] : INTEGERS,
          );
        }
      }
      for (const template of TEMPLATES) {
        await compare(template.with(0, template[0].toLowerCase()), INTEGERS);
      }
      assertNone(found);
    });

    await t.step("a memory limit of 0", async () => {
      const calls = [words("CONFIG SET maxmemory 0"), words("CONFIG GET maxmemory")];
      assertNone(await differences(servers, [calls]));
    });

    await t.step("the forms of script and library headers", async () => {
      const library = "\nredis.register_function('f', function() return 1 end)";
      assertNone(
        await differences(servers, [
          ...HEADERS.map((header) => [["EVAL", `${header}\nreturn redis.call('DEL', 'k')`, "0"]]),
          ...LIBRARY_HEADERS.map((header) => [["FUNCTION", "LOAD", "REPLACE", header + library]]),
        ]),
      );
    });

    await t.step("the forms of ACL rules", async () => {
      const cases = RULES.flatMap((rule) =>
        [[rule], ["~*", "&*", "+@all", rule]].flatMap((rules) => [
          [["ACL", "DELUSER", "u"], ["ACL", "SETUSER", "u", ...rules]],
          [["ACL", "SETUSER", "u", ...rules], ["ACL", "GETUSER", "u"]],
        ])
      );
      // For a rule with several faults, the servers may name different ones.
      const isSame: typeof isEquivalent = (call, wanted, found, elapsedMs) =>
        isError(wanted) ? isError(found) : isEquivalent(call, wanted, found, elapsedMs);
      assertNone(await differences(servers, cases, isSame));
    });
  },
});
