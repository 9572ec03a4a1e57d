// suite: long
// Generated scripts that pass integers of every size to Lua's libraries: the results and errors are
// redis-server's.
import assert from "node:assert/strict";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, plain } from "../support/clients/resp_client.ts";
import { SEED } from "../support/seed.ts";
import { startServer } from "../support/servers/server.ts";
import { type Random, randomFrom } from "../support/store/store_access.ts";

const SCRIPTS_PER_FUNCTION = 80;
/**
 * C leaves the conversion of numbers out of range undefined. mayfly follows x86-64, so only there
 * can they be compared.
 */
const IS_X86 = Deno.build.arch === "x86_64";

/** Returns all results of a call as text, so that the conversion to a reply hides nothing. */
const SHOW = `local function show(...)
  local texts = {}
  for i = 1, select('#', ...) do
    local value = select(i, ...)
    texts[i] = type(value) == 'number' and string.format('%.17g', value) or tostring(value)
  end
  return texts
end `;

function generators(random: Random): (() => string)[] {
  const one = <T>(from: readonly T[]): T => from[random.below(from.length)];
  const quoted = (number: string) => random.below(5) === 0 ? `'${number}'` : number;
  /** Its low 32 bits are a small number, so that it is cheap as a count. */
  const count = () => quoted(`${one([0, 1, -1, 411, 2 ** 20]) * 2 ** 32 + random.below(9) - 2}`);
  const inRange = () =>
    2 ** one([0, 8, 31, 31, 32, 40, 53, 62]) + one([-1, 0, 1, 0.5, random.below(2 ** 30)]);
  const any = () =>
    IS_X86 && random.below(10) === 0
      ? one(["2^63", "-2^63", "2^63 + 2^62", "-1e30", "-math.huge"])
      : random.below(4) === 0
      ? count()
      : quoted(`${one([1, 1, -1]) * inRange()}`);
  const position = () => IS_X86 && random.below(10) === 0 ? one(["math.huge", "0/0"]) : any();
  const item = (conversions: string) =>
    `%${one(["", "", "-", "+", " ", "#", "0", "#0", "+0", "-0"])}${one(["", "", "5", "24"])}` +
    `${one(["", "", ".", ".0", ".15"])}${one([...conversions])}`;
  const unsigned = () => IS_X86 ? any() : `${inRange()}`;
  const digits = (base: number) =>
    Array.from({ length: 1 + random.below(24) }, () => random.below(base).toString(36)).join("");
  const list = "{'a', 'b', 'c', 'd', 'e', 'f'}";
  return [
    () => `string.format('${item("di")}', ${position()})`,
    () => `string.format('${item("ouxX")}', ${unsigned()})`,
    () =>
      `string.format('é\\255%%${item("di")}|%s|%.1f|${item("ouxX")}', ` +
      `${any()}, ${any()}, ${any()}, ${one([unsigned(), "0"])})`,
    () => `string.format('%d ${one(["%100d", "%------d", "%y", "%d", "%ld"])}', ${any()}, {})`,
    () => {
      const base = one([2, 8, 10, 16, 16, 36]);
      const text = one(["", "", " ", "-", "+", "0x"]) + digits(base) + one(["", "", " ", "z", "."]);
      return `tonumber('${text}', ${one([base, base, base, base + 2 ** 32, "nil", 37])})`;
    },
    () => `string.sub('abcdef', ${position()}, ${position()})`,
    () => `('abcdef'):byte(${position()}, ${position()})`,
    () => `string.find('abcabc', '${one(["b", "", "b*"])}', ${position()})`,
    () => `string.match('abcabc', '.?', ${position()})`,
    () => `string.gsub('aaaaaa', 'a', 'b', ${any()})`,
    () => `string.rep('ab', ${count()})`,
    () => `string.char(65, ${count()}, ${any()})`,
    () => `select(${count()}, 'a', 'b', 'c')`,
    () => `unpack(${list}, ${count()}, ${count()})`,
    () => `unpack(${list}, ${one(["-2^31", "0", "2^31"])}, ${one(["2^31 - 1", "-2^31 - 1"])})`,
    () => `table.concat(${list}, '', ${count()}, ${count()})`,
    () => `table.remove(${list}, ${any()})`,
    () =>
      `(function(t) table.insert(t, ${count()}, 2^40) table.insert(t, ${any()}) ` +
      `return unpack(t, -2, 9) end)(${list})`,
    () => `pcall(function() error('text', ${one([0, 1, 2 ** 32, 2 ** 32 + 1])}) end)`,
    () => `math.ldexp(1, ${any()})`,
    () => `math.randomseed(${any()}), math.random(1000000)`,
    () => `math.randomseed(1), math.random(${count()}), math.random(${count()}, ${count()})`,
    () => `bit.tobit(${inRange()}), bit.tohex(${inRange()}), bit.lshift(1, ${count()})`,
    () => `struct.size('b${one([..."lLT"])}'), struct.pack('>${one([..."lLTiI"])}', ${any()})`,
    () => `struct.unpack('${one([..."bT"])}', 'abcdefghijkl', ${one([count(), `${inRange()}`])})`,
    () => `cmsgpack.pack(${any()}), cmsgpack.unpack(cmsgpack.pack(${any()}))`,
    () => `cmsgpack.unpack_one('\\1\\2\\3', ${count()})`,
    () => `cmsgpack.unpack_limit('\\1\\2\\3', ${count()}, ${count()})`,
    () => `cjson.encode({${inRange()}}), cjson.decode('${inRange()}')`,
    () => `cjson.decode_max_depth(${count()}), cjson.decode_max_depth(1000)`,
  ];
}

Deno.test({
  name: "Lua's libraries convert integers beyond 32 bits as redis-server does",
  ...needsReference(),
  async fn() {
    await using server = await startServer({ workers: 1 });
    await using redis = await startReference();
    using ours = await connect(server.port);
    using theirs = await connect(redis.port);
    const wrong: unknown[] = [];
    for (const generate of generators(randomFrom(SEED))) {
      const calls = Array.from({ length: SCRIPTS_PER_FUNCTION }, generate);
      const commands = calls.map((call) => ["EVAL", `${SHOW}return show(${call})`, "0"]);
      const actual = await ours.pipeline(commands), expected = await theirs.pipeline(commands);
      const at = calls.findIndex((_, i) =>
        Deno.inspect(actual[i], FULL) !== Deno.inspect(expected[i], FULL)
      );
      if (at >= 0) wrong.push([calls[at], plain(actual[at]), plain(expected[at])]);
    }
    assert.deepEqual(wrong, [], `MAYFLY_TEST_SEED=${SEED}`);
  },
});

/** Errors are compared by their message, and bytes in full. */
const FULL = { iterableLimit: Infinity, strAbbreviateSize: Infinity, depth: 8 };
