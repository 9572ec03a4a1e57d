// suite: long
// Scripts that exceed a resource limit: each fails with a clear error, and the next script runs.
import assert from "node:assert/strict";
import { SCRIPT_MEMORY_BYTES_MIN } from "../../../src/limits.ts";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { RequestBatch } from "../../../src/protocol/request_batch.ts";
import { RespWriter } from "../../../src/protocol/resp_writer.ts";
import { Interpreter } from "../../../src/scripts/interpreter.ts";
import { loadLuaModule } from "../../../src/scripts/lua_module.ts";
import type { ScriptHost } from "../../../src/scripts/redis_functions.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { cpuMs } from "../../support/cpu_time.ts";

const MS_MAX = 50;
/** The time limit for scripts that another limit should stop. */
const LONG_MS_MAX = 20_000;
const REPLY_BYTES_MAX = 1_000_000;
const TRAITS = { mayWriteSharedTables: true, keepsArguments: false };
const encoder = new TextEncoder(), decoder = new TextDecoder("latin1");

/** Runs scripts without a server, and replaces the interpreter when it is spent. */
class Scripts {
  readonly #module: WebAssembly.Module;
  readonly #pool = new ReplyChunkPool();
  readonly #host: ScriptHost;
  #interpreter: Interpreter;
  #endsAtMs = 0;

  constructor(module: WebAssembly.Module) {
    this.#module = module;
    this.#host = {
      replies: new RespWriter(new ReplyBuffer(this.#pool)),
      call: () => "ERR there is no server",
      isCommand: () => false,
      isAllowed: () => false,
      redisVersion: "8.4.0",
      memoryBytesMax: SCRIPT_MEMORY_BYTES_MIN,
      replyBytesMax: REPLY_BYTES_MAX,
      replyTooLarge: () => "TOOLARGE",
      stopReason: () => performance.now() < this.#endsAtMs ? null : "ERR it took too long",
      log: () => {},
    };
    this.#interpreter = new Interpreter(module, this.#host);
  }

  /** Returns the reply. */
  run(text: string, msMax = LONG_MS_MAX): string {
    const interpreter = this.#begin(msMax), script = interpreter.compile(encoder.encode(text));
    if (typeof script === "string") return script;
    const out = new ReplyBuffer(this.#pool), to = new RespWriter(out);
    const args = { batch: new RequestBatch(), first: 0, keyCount: 0, count: 0 };
    interpreter.run(script, "f", args, to, TRAITS);
    return decoder.decode(out.takeBytes());
  }

  /** Returns the number of functions in a library, or the error message. */
  load(code: string): number | string {
    const found = this.#begin(LONG_MS_MAX).loadLibrary(encoder.encode(code));
    return typeof found === "string" ? found : found.length;
  }

  #begin(msMax: number): Interpreter {
    if (this.#interpreter.needsReplacement) {
      this.#interpreter = new Interpreter(this.#module, this.#host);
    }
    this.#endsAtMs = performance.now() + msMax;
    return this.#interpreter;
  }
}

const scripts = new Scripts(await loadLuaModule());

Deno.test("the time limit interrupts endless pattern matches, searches and sorts", () => {
  const text = "string.rep('a', 1100), '.-.-.-x'";
  for (
    const script of [
      `return string.find(${text})`,
      `local found = string.match(${text}) return found`,
      `for word in string.gmatch(${text}) do end`,
      `return string.gsub(${text}, 'y')`,
      `while true do pcall(string.find, ${text}) end`,
      `local f = coroutine.wrap(function() return string.find(${text}) end) return f()`,
      "return string.find(string.rep('(', 30000), '%b()')",
      // Plain searches that almost match at every offset, and a sort of strings with a long common
      // prefix.
      "return string.find(string.rep('a', 2e6), string.rep('a', 1e6) .. 'b', 1, true)",
      "return string.find(string.rep('a', 2e6), string.rep('a', 1e6) .. 'b')",
      "local s, t = string.rep('x', 1e5), {} for i = 1, 3000 do t[i] = s end table.sort(t)",
    ]
  ) {
    const began = cpuMs(), reply = scripts.run(script, MS_MAX);
    assert.equal(reply, "-ERR it took too long script: f, on @user_script:1.\r\n", script);
    assert.ok(cpuMs() - began < 100 * MS_MAX, script);
    assert.equal(scripts.run("return {string.find('a-b', '%-()')}"), "*3\r\n:2\r\n:2\r\n:3\r\n");
  }
});

Deno.test("string.find returns the same results for strings of any length", () => {
  // The host, not Lua, searches the longer strings.
  for (const bytes of [100, 2_000_000]) {
    const start = `local s = string.rep('ab', ${bytes / 2 - 5}) .. 'xyz.012345' `;
    for (
      const [call, expected] of [
        ["s:find('xyz.012345', 1, true)", [bytes - 9, bytes]],
        ["s:find('ababxyz.01', -14, true)", [bytes - 13, bytes - 4]],
        ["s:find('ababababab', 2)", [3, 12]],
        ["s:find('ababababab', -9)", []],
        ["s:find('ababababab', 1e9)", []],
        ["s:find('ababababab', -1e9)", [1, 10]],
        ["s:find('b(x)y%a.0123')", [bytes - 10, bytes - 2, "x"]],
        ["string.find(s, 'ababababac')", []],
      ] as const
    ) {
      const parts = expected.map((part) => typeof part === "number" ? `:${part}` : `$1\r\n${part}`);
      const reply = [`*${parts.length}`, ...parts, ""].join("\r\n");
      assert.equal(scripts.run(`${start} return {${call}}`), reply, `${bytes}: ${call}`);
    }
  }
});

Deno.test("strings that exceed Lua's memory raise a Lua error, and allocate nothing in the host", () => {
  const many = "local s, t = string.rep('x', 100000), {} for i = 1, 700 do t[i] = s end ";
  for (
    const script of [
      `${many} return cjson.encode(t)`,
      `${many} return cmsgpack.pack(t)`,
      `return struct.pack(string.rep('s', 700), unpack((function() ${many} return t end)()))`,
      // The source fits, but not together with its copy as the chunk name.
      "local s = string.rep('x', 2^24) s = s .. s return loadstring(s)",
    ]
  ) {
    assert.match(scripts.run(script), /^-ERR .*not enough memory/, script);
    assert.equal(scripts.run("return loadstring('return 7')()"), ":7\r\n");
  }
  assert.equal(scripts.run(`${many} return {1, t}`), "-TOOLARGE\r\n");
  assert.equal(scripts.run("return {1, 'x'}"), "*2\r\n:1\r\n$1\r\nx\r\n");
});

Deno.test("a library that runs out of stack or memory while loading is rejected", () => {
  const library = "redis.register_function('f', function() end);";
  for (
    const [code, lack] of [
      ["('a'):rep(300000):find(('a?'):rep(300000))", /stack overflow/],
      ["local t = {} while true do t[#t + 1] = ('x'):rep(1000000) .. #t end", /not enough memory/],
    ] as const
  ) {
    assert.match(String(scripts.load(`${library} ${code}`)), lack);
    assert.equal(scripts.load(library), 1);
  }
});
