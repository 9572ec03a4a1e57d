// Static analysis of scripts: which ones access only their declared keys.
import assert from "node:assert/strict";
import { analyzeScript, type KeyRange } from "../../../src/scripts/script_analysis.ts";

const ONE: KeyRange = { firstKey: 1, lastKey: 1, keyStep: 1 };
const RANGES: Readonly<Record<string, KeyRange>> = {
  get: ONE,
  set: ONE,
  incr: ONE,
  pexpire: ONE,
  del: { firstKey: 1, lastKey: -1, keyStep: 1 },
  mset: { firstKey: 1, lastKey: -1, keyStep: 2 },
  time: { firstKey: 0, lastKey: 0, keyStep: 0 },
};

function isDeclared(text: string): boolean {
  return analyzeScript(text, (name) => RANGES[name] ?? null).usesOnlyDeclaredKeys;
}

Deno.test("a script whose keys all come from KEYS needs no other shards", () => {
  const declared = [
    `return 1`,
    `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`,
    `local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return n`,
    `for i, key in ipairs(KEYS) do redis.call("set", key, ARGV[1], "PX", ARGV[2]) end return #KEYS`,
    `local key = KEYS[1] local id = ARGV[1] return redis.call('get', key) == id`,
    `local a, b = KEYS[1], KEYS[2]; return {redis.call('get', a), redis.call('get', b)}`,
    `return redis.call('del', unpack(KEYS))`,
    `return redis.call('del', KEYS[1], KEYS[#KEYS])`,
    `return redis.call('mset', KEYS[1], ARGV[1], KEYS[2], ARGV[2])`,
    `-- redis.call('get', 'x')\nreturn redis.pcall([[get]], KEYS[1])`,
    `local t = redis.call('time') return redis.call('set', KEYS[1], t[1] * 1000)`,
    `return redis.call('set', KEYS[1], unpack(ARGV))`,
  ];
  for (const text of declared) assert.equal(isDeclared(text), true, text);
});

Deno.test("a script that might access another key is assumed to do so", () => {
  const open = [
    `return redis.call('get', 'x')`,
    `return redis.call('get', KEYS[1] .. 'x')`,
    `return redis.call('get', ARGV[1])`,
    `return redis.call(ARGV[1], KEYS[1])`,
    `return redis.call('flushall')`,
    `return redis.call('del', unpack(ARGV))`,
    `return redis.call('del', KEYS[1], ARGV[1])`,
    `return redis.call('mset', KEYS[1], 1, unpack(ARGV))`,
    `return redis.call('mset', KEYS[1], 1, 'x', 2)`,
    `local call = redis.call return call('get', 'x')`,
    `local r = redis return r.call('get', 'x')`,
    `return pcall(redis.call, 'get', 'x')`,
    `return redis['call']('get', 'x')`,
    `return _G.redis.call('get', 'x')`,
    `return loadstring("return redis.call('get', 'x')")()`,
    `KEYS[1] = 'x' return redis.call('get', KEYS[1])`,
    `local y y, KEYS[1] = 1, 'x' return redis.call('get', KEYS[1])`,
    `table.insert(KEYS, 'x') return redis.call('get', KEYS[1])`,
    `local k = KEYS k[1] = 'x' return redis.call('get', KEYS[1])`,
    `local key = KEYS[1] key = 'x' return redis.call('get', key)`,
    `local key = KEYS[1] .. 'x' return redis.call('get', key)`,
    `local key = KEYS[1] or 'x' return redis.call('get', key)`,
    `local key = KEYS[1] local function f(key) return redis.call('get', key) end return f('x')`,
    `local key = KEYS[1] for _, key in ipairs(ARGV) do redis.call('get', key) end`,
    `local key = KEYS[1] do local key = 'x' return redis.call('get', key) end`,
    `local key = KEYS[1] local a a, key = 1, 'x' return redis.call('get', key)`,
    `local key = KEYS[1] local t = {} t[1] = t[2] a, key, b = 1, 'x' return redis.call('get', key)`,
    `return redis.call('get', KEYS[1]) + redis.call('get', ("x"))`,
    `local _, k = ipairs(KEYS) k[1] = 'x' return redis.call('get', KEYS[1])`,
    `for _, k in pairs(KEYS), KEYS do k = 'x' end return redis.call('get', KEYS[1])`,
    `local function unpack(k) k[1] = 'x' end unpack(KEYS) return redis.call('get', KEYS[1])`,
    `return redis.call 'time'`,
    `return redis.call("unterminated`,
  ];
  for (const text of open) assert.equal(isDeclared(text), false, text);
});

Deno.test("a script that only reads KEYS and ARGV lets the next one reuse them", () => {
  const keeps = (text: string) => analyzeScript(text, () => null).keepsArguments;
  for (
    const text of [
      `return redis.call('get', KEYS[1] .. ARGV[1])`,
      `for i, value in ipairs(ARGV) do redis.call('rpush', 'x', value) end return #ARGV`,
      `return {unpack(ARGV)}`,
    ]
  ) {
    assert.equal(keeps(text), true, text);
  }
  for (
    const text of [
      `ARGV[1] = 'x'`,
      `ARGV.x = 'x'`,
      `ARGV = {}`,
      `return ARGV`,
      `table.remove(ARGV)`,
      `local _, t = ipairs(ARGV) t.x = 1`,
      `rawset(_G, 'ARGV', {})`,
    ]
  ) {
    assert.equal(keeps(text), false, text);
  }
});

Deno.test("only a script that uses a shared table as a value can write to it", () => {
  const mayWriteSharedTables = (text: string) =>
    analyzeScript(text, () => null).mayWriteSharedTables;
  for (
    const text of [
      `return redis.call('get', KEYS[1])`,
      `return string.rep('x', 3)`,
      `return t.string`,
    ]
  ) {
    assert.equal(mayWriteSharedTables(text), false, text);
  }
  for (
    const text of [`table.insert(string, 1)`, `rawset(_G, 'x', 1)`, `local s = string`, `load(f)`]
  ) {
    assert.equal(mayWriteSharedTables(text), true, text);
  }
});

Deno.test("a library's `keys` counts as KEYS only if the server alone can set it", () => {
  const get = `return redis.call('get', keys[1]) end`;
  const named = `local function f(keys, args) ${get} redis.register_function('f', f)`;
  const cases = [
    [true, named],
    [true, `redis.register_function('f', function(keys) if keys[2] then return end ${get})`],
    [true, `${named} server.register_function{function_name='g', flags={'no-writes'}, callback=f}`],
    [false, `${named} redis.register_function('g', function() return f({'x'}) end)`],
    [false, `${named} local t = {callback=f}`],
    [false, `${named} t.redis.register_function('g', f)`],
    [false, `${named} redis.register_function('g', f{'x'})`],
    [false, `local keys = {'x'} redis.register_function('f', function() ${get})`],
    [false, `redis.register_function('f', function(_, keys) ${get})`],
    [false, `redis.register_function('f', function(keys) keys[1] = 'x' ${get})`],
    [false, `redis.register_function('f', function(keys, args) keys = args ${get})`],
    [false, `local g redis.register_function('f', function(keys) g = g or function() ${get} end)`],
    [
      false,
      `redis.register_function('f', function(keys, args) local key = keys[1]
        for _, key in ipairs(args) do redis.call('get', key) end end)`,
    ],
    [false, `local t = {} function t.f(keys) ${get}`],
  ] as const;
  for (const [expected, text] of cases) {
    const analysis = analyzeScript(text, (name) => RANGES[name] ?? null, true);
    assert.equal(analysis.usesOnlyDeclaredKeys, expected, text);
  }
});
