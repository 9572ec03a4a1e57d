// parseRequests() on lines: inline commands, the text protocol, and errors.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import {
  type ParseLimits,
  RequestBatch,
  STYLE_INLINE,
  STYLE_RESP,
  STYLE_TEXT,
} from "../../../src/protocol/request_batch.ts";
import {
  INLINE_REPLY_RESP,
  INLINE_REPLY_TEXT,
  parseRequests,
} from "../../../src/protocol/request_parser.ts";
import {
  fromLatin1,
  latin1,
  LIMITS,
  parseEveryWay,
  parseInPieces,
  ParsingConnection,
  resp,
} from "../../support/engine/parsing_connection.ts";

/**
 * Returns the arguments of the only command in `text`, which must be complete and have this style.
 */
function one(text: string, style: number, limits: ParseLimits = LIMITS): readonly string[] {
  const outcome = parseEveryWay(text, limits);
  assert.equal(outcome.error, null, JSON.stringify(text));
  assert.equal(outcome.leftBytes, 0);
  assert.equal(outcome.commands.length, 1, JSON.stringify(text));
  assert.equal(outcome.commands[0].style, style);
  return outcome.commands[0].args;
}

const inline = (line: string) => one(`${line}\r\n`, STYLE_INLINE);
const text = (line: string) => one(`${line}\n`, STYLE_TEXT);

Deno.test("parseRequests() splits inline commands at blanks", () => {
  assert.deepEqual(inline("PING"), ["PING"]);
  assert.deepEqual(inline("  set  key\tvalue \v\f "), ["set", "key", "value"]);
  assert.deepEqual(inline("SET k a\rb"), ["SET", "k", "a", "b"]);
  assert.deepEqual(inline("SET k EX 5"), ["SET", "k", "EX", "5"]);
  assert.deepEqual(inline("SET \0 \xff\x80"), ["SET", "\0", "\xff\x80"]);
  assert.deepEqual(inline("a\\nb"), ["a\\nb"]);
});

Deno.test("parseRequests() unquotes inline arguments as redis-cli quotes them", () => {
  assert.deepEqual(inline("SET \"a b\" 'c d'"), ["SET", "a b", "c d"]);
  assert.deepEqual(inline(String.raw`"\x00\xfF\x4a" "\n\r\t\b\a\\\"\q"`), [
    "\x00\xff\x4a",
    '\n\r\t\b\x07\\"q',
  ]);
  assert.deepEqual(inline(String.raw`"\xg0" "\x4" "\x"`), ["xg0", "x4", "x"]);
  assert.deepEqual(inline(String.raw`'it\'s' 'a\nb' '\x41' 'c"d'`), [
    "it's",
    "a\\nb",
    "\\x41",
    'c"d',
  ]);
  assert.deepEqual(inline(`SET "" ''`), ["SET", "", ""]);
  assert.deepEqual(inline(`foo"bar baz"`), ["foobar baz"]);
  assert.deepEqual(inline(`"a"\t'b'`), ["a", "b"]);
});

Deno.test("parseRequests() round-trips arbitrary bytes that were quoted for an inline command", () => {
  const bytes = fc.uint8Array({ maxLength: 40 }).map(fromLatin1);
  const quote = (value: string) =>
    `"${
      value.replace(/[^ !#-[\]-~]/g, (c) => `\\x${c.charCodeAt(0).toString(16).padStart(2, "0")}`)
    }"`;
  fc.assert(
    fc.property(fc.array(bytes, { minLength: 1, maxLength: 6 }), fc.nat(300), (args, cut) => {
      const input = latin1(`${args.map(quote).join(" ")}\r\nPING\r\n`);
      const { commands } = parseInPieces(input, [cut % input.length]);
      assert.deepEqual(commands.map((command) => command.args), [args, ["PING"]]);
    }),
    { numRuns: 300 },
  );
});

Deno.test("parseRequests() rejects unbalanced quotes, and keeps the commands before them", () => {
  for (const line of [`"a`, `'a`, `"a"b`, `'a'b`, `"`, `x"y`, String.raw`"a\"`, `"a\\`, `'a\\'`]) {
    const outcome = parseEveryWay(`PING\r\nGET ${line}\r\nPING\r\n`);
    assert.equal(outcome.error, "unbalanced quotes in request", line);
    assert.equal(outcome.errorStyle, STYLE_INLINE);
    assert.deepEqual(outcome.commands, [{ style: STYLE_INLINE, args: ["PING"] }]);
  }
});

Deno.test("parseRequests() skips empty lines", () => {
  for (const empty of ["\r\n", "\n", "  \t\r\n", "  \t\n", "\n\r\n\n\r\n"]) {
    const outcome = parseEveryWay(`${empty}${resp("PING")}${empty}`);
    assert.deepEqual(outcome.commands, [{ style: STYLE_RESP, args: ["PING"] }]);
    assert.equal(outcome.leftBytes, 0);
  }
});

Deno.test("parseRequests() accepts a line at the limit and rejects a longer one, complete or not", () => {
  const limits = { ...LIMITS, inlineBytesMax: 100 };
  const key = "k".repeat(96);
  assert.deepEqual(one(`GET ${key}\n`, STYLE_TEXT, limits), ["GET", key]);
  assert.deepEqual(one(`GET ${key.slice(1)}\r\n`, STYLE_INLINE, limits), ["GET", key.slice(1)]);
  for (const line of [`GET ${key}k`, `GET ${key}k\n`, `GET ${key}\r\n`, `GET ${key.repeat(9)}`]) {
    const outcome = parseEveryWay(`PING\n${line}`, limits);
    assert.match(outcome.error ?? "", /^too big inline request: at most \d+ bytes in a line$/);
    assert.equal(outcome.commands.length, 1);
  }
  const pending = parseEveryWay(`GET ${key}`, limits);
  assert.deepEqual([pending.error, pending.leftBytes], [null, 100]);

  const connection = new ParsingConnection();
  const mebibyte = latin1("x".repeat(1 << 20));
  for (let at = 0; at < mebibyte.length; at += 1000) {
    connection.feed(mebibyte.subarray(at, at + 1000));
  }
  assert.match(
    connection.outcome.error ?? "",
    /^too big inline request: at most \d+ bytes in a line$/,
  );
  assert.ok(connection.parserCalls <= 66, `${connection.parserCalls} calls`);
});

Deno.test("parseRequests() closes the connection without a reply on an HTTP request", () => {
  for (const line of ["POST / HTTP/1.1\r\n", "post x\n", "Host: localhost\r\n", "hOsT:x\r\n"]) {
    const outcome = parseEveryWay(`PING\r\n${line}SET a b\r\n`);
    assert.equal(outcome.closed, true, line);
    assert.equal(outcome.error, null);
    assert.deepEqual(outcome.commands, [{ style: STYLE_INLINE, args: ["PING"] }]);
  }
  assert.equal(parseEveryWay(`POST ${"x".repeat(70_000)}`).closed, true);
  for (const line of ["POSTS a\r\n", "GET POST \r\n", "Hosts:\r\n", "POS\r\n", "POST\r\n"]) {
    assert.equal(parseEveryWay(line).closed, false, line);
    assert.equal(parseEveryWay(line).commands.length, 1);
  }
});

Deno.test("parseRequests() splits text at blanks, and keeps quotes that enclose no blank", () => {
  assert.deepEqual(text("GET a"), ["GET", "a"]);
  assert.deepEqual(text("  MGET \t a  b\tc "), ["MGET", "a", "b", "c"]);
  assert.deepEqual(text(`GET "a`), ["GET", `"a`]);
  for (const words of [[`"a"`, `''`], ["it's", "Bob's"], [`{"a":`, `"b`, `c"}`], [`"a`, "b"]]) {
    assert.deepEqual(text(`RPUSH k ${words.join(" ")}`), ["RPUSH", "k", ...words]);
  }
  assert.deepEqual(text("GET \0\xff\x80\rx"), ["GET", "\0\xff\x80\rx"]);
  assert.deepEqual(text("SETEX k 5 v w"), ["SETEX", "k", "5", "v", "w"]);
});

Deno.test("parseRequests() uses the rest of a text line as the value of SET and PUT", () => {
  assert.deepEqual(text("SET a hello world"), ["SET", "a", "hello world"]);
  assert.deepEqual(text(" set \t a  two  blanks  "), ["set", "a", " two  blanks  "]);
  assert.deepEqual(text(`SET a "x" 'y' \\n`), ["SET", "a", `"x" 'y' \\n`]);
  assert.deepEqual(text("SET a\tb"), ["SET", "a", "b"]);
  assert.deepEqual(text("SET a "), ["SET", "a", ""]);
  assert.deepEqual(text("SET a"), ["SET", "a"]);
  assert.deepEqual(text("SET"), ["SET"]);
  assert.deepEqual(text("PUT b 2"), ["PUT", "b", "2"]);
  assert.deepEqual(text("put b v EX 10"), ["put", "b", "v EX 10"]);
});

Deno.test("parseRequests() splits a trailing expiry off SET's value if a value remains", () => {
  assert.deepEqual(text("SET a hello world EX 10"), ["SET", "a", "hello world", "EX", "10"]);
  assert.deepEqual(text(`SET m {"score": 0.95} EX 3600`), [
    "SET",
    "m",
    `{"score": 0.95}`,
    "EX",
    "3600",
  ]);
  for (const option of ["EX", "px", "ExAt", "PXAT"]) {
    assert.deepEqual(text(`set k v ${option} 5`), ["set", "k", "v", option, "5"]);
  }
  for (const option of ["TTL", "ttl", "Ttl"]) {
    const args = text(`SET k v ${option} 5`);
    assert.deepEqual([args[2], args[3].toUpperCase(), args[4]], ["v", "EX", "5"]);
  }
  assert.deepEqual(text("SET k v  EX \t 5"), ["SET", "k", "v ", "EX", "5"]);
  assert.deepEqual(text("SET k v EX -5"), ["SET", "k", "v", "EX", "-5"]);
  assert.deepEqual(text("SET k v EX 99999999999999999999"), [
    "SET",
    "k",
    "v",
    "EX",
    "99999999999999999999",
  ]);
  assert.deepEqual(text("SET k v EX 5 PX 6"), ["SET", "k", "v EX 5", "PX", "6"]);
});

Deno.test("parseRequests() ignores blanks after SET's expiry, and keeps those after a value", () => {
  for (const blanks of [" ", "\t", "  \t "]) {
    for (const option of ["EX", "PX", "EXAT", "PXAT"]) {
      assert.deepEqual(text(`SET k v ${option} 60${blanks}`), ["SET", "k", "v", option, "60"]);
    }
    assert.deepEqual(text(`SET k v  TTL 60${blanks}`), ["SET", "k", "v ", "ex", "60"]);
    for (const value of ["", "v", "v 60", "EX 60", "v EX", "v EX 6 0"]) {
      assert.deepEqual(text(`SET k ${value}${blanks}`), ["SET", "k", value + blanks]);
    }
    assert.deepEqual(text(`PUT k v EX 60${blanks}`), ["PUT", "k", `v EX 60${blanks}`]);
  }
});

Deno.test("restoreLines() undoes changes in place, so that a waiting command parses the same", () => {
  const quoted = ['SET k "a\\tb" EX 5\r\n', 'RPUSH k "a b" c d\n'];
  for (const line of ["SET k v TTL 5\n", "set k v ttl 5\n", 'SET k "a b" NX TTL\n', ...quoted]) {
    const input = `PING\n${line}`, bytes = new Uint8Array(input.length + 8);
    bytes.set(latin1(input));
    const batch = new RequestBatch();
    batch.reset(bytes, new DataView(bytes.buffer));
    parseRequests(batch, 0, input.length, LIMITS);
    assert.equal(batch.commandArg[2] - batch.commandArg[1], 5);
    batch.restoreLines(batch.commandEnd[0]);
    assert.equal(fromLatin1(bytes.subarray(0, input.length)), input);
  }
});

Deno.test("parseRequests() leaves a suffix that is not an expiry in SET's value", () => {
  const values = [
    ...["EX 5", "TTL 5", " EX 5", "EX", "5", "v EX", "v EX 5x", "v EX x5", "v EX5", "vEX 5"],
    ...["v EX 5 x", "v EX +5", "v EX -", "v EX 5.0", "v EXX 5", "v PTTL 5", "v TT 5", "v E 5"],
    ...["v EXAX 5", "KEEPTTL", "SOFTEX 5", "sign the lease 5", "NX", "-5", " 5", "v 5", "v -5", ""],
  ];
  for (const value of values) {
    assert.deepEqual(text(`SET k ${value}`), ["SET", "k", value]);
    assert.deepEqual(text(`PUT k ${value}`), ["PUT", "k", value]);
  }
});

Deno.test("parseRequests() keeps every byte except LF in the value of a text line", () => {
  const all = Array.from({ length: 256 }, (_, i) => String.fromCharCode(i)).join("");
  const value = all.replace("\n", "");
  assert.deepEqual(text(`PUT k ${value}`), ["PUT", "k", value]);
  const key = value.replace(/[\t ]/g, "");
  assert.deepEqual(text(`GET ${key}`), ["GET", key]);
});

Deno.test("parseRequests() accepts alternating protocols on one connection", () => {
  const outcome = parseEveryWay(`GET a\n${resp("GET", "b")}GET "c d"\r\nSET e f g\n\r\nPING\r\n`);
  assert.deepEqual(outcome.commands, [
    { style: STYLE_TEXT, args: ["GET", "a"] },
    { style: STYLE_RESP, args: ["GET", "b"] },
    { style: STYLE_INLINE, args: ["GET", "c d"] },
    { style: STYLE_TEXT, args: ["SET", "e", "f g"] },
    { style: STYLE_INLINE, args: ["PING"] },
  ]);
});

Deno.test("parseRequests() parses all lines in the configured style", () => {
  const asResp = { ...LIMITS, inlineReply: INLINE_REPLY_RESP } as const;
  const asText = { ...LIMITS, inlineReply: INLINE_REPLY_TEXT } as const;
  for (const end of ["\n", "\r\n"]) {
    assert.deepEqual(one(`SET a "b c"${end}`, STYLE_INLINE, asResp), ["SET", "a", "b c"]);
    assert.deepEqual(one(`SET a "b c"${end}`, STYLE_TEXT, asText), ["SET", "a", `"b c"`]);
  }
  const long = latin1("x".repeat(65_537));
  assert.equal(parseInPieces(long, [], asText).errorStyle, STYLE_TEXT);
  assert.equal(parseInPieces(long, [], asResp).errorStyle, STYLE_INLINE);
});

Deno.test("parseRequests() unquotes a text line with a quoted phrase, except for SET and PUT", () => {
  assert.deepEqual(text(`RPUSH jobs "send mail"`), ["RPUSH", "jobs", "send mail"]);
  assert.deepEqual(text(`HSET u a 'b c' d "e"`), ["HSET", "u", "a", "b c", "d", "e"]);
  assert.deepEqual(text(`SET k "b c"`), ["SET", "k", `"b c"`]);
  assert.deepEqual(text(`PUT k "b c" NX`), ["PUT", "k", `"b c" NX`]);
});

Deno.test("parseRequests() splits SET's options if one is decisive, after one word or phrase", () => {
  const cases: Readonly<Record<string, string[]>> = {
    "k mine NX EX 60": ["k", "mine", "NX", "EX", "60"],
    "k  mine\tttl 60  xx ": ["k", "mine", "ex", "60", "xx"],
    "k v NX SOFTEX 5 LEASE 7 GET": ["k", "v", "NX", "SOFTEX", "5", "LEASE", "7", "GET"],
    "k v KEEPTTL GET": ["k", "v", "KEEPTTL", "GET"],
    "k v EX 600 SOFTEX 480": ["k", "v", "EX", "600", "SOFTEX", "480"],
    'k "a b" softpx 5 LEASE 7': ["k", "a b", "softpx", "5", "LEASE", "7"],
    "k v NX EX": ["k", "v", "NX", "EX"],
    'k "a EX b" NX': ["k", "a EX b", "NX"],
    '"a key" v NX': ["a key", "v", "NX"],
    'k {"a":1} NX': ["k", '{"a":1}', "NX"],
    "k it's NX": ["k", "it's", "NX"],
    [`k ${"v".repeat(100)} NX`]: ["k", "v".repeat(100), "NX"],
  };
  for (const [line, args] of Object.entries(cases)) {
    assert.deepEqual(text(`SET ${line}`), ["SET", ...args]);
  }
  for (const value of ["size xx large", '"a NX"', '"a NX EX b"', "xx", "v GET", "a xx b c"]) {
    assert.deepEqual(text(`SET k ${value}`), ["SET", "k", value]);
  }
  assert.deepEqual(text("SET k NX EX 5"), ["SET", "k", "NX", "EX", "5"]);
});

Deno.test("parseRequests() reads GET, LEASE and conditions beside SET's expiry as Redis does", () => {
  const lines = ["EX 60 GET", "get px 5", "EXAT 9 LEASE 7", "LEASE 7 EX 60 GET", "LEASE 7 EX 60"]
    .concat(
      `IFEQ ${"f".repeat(64)}`,
      "EX 60 IFNE old",
      "IFDEQ 0123456789abcdef GET",
      "ifdne 0 EX 60",
    );
  for (const options of lines) {
    assert.deepEqual(text(`SET k v ${options}`), ["SET", "k", "v", ...options.split(" ")]);
  }
  assert.deepEqual(text('SET k "a b" TTL 60 GET'), ["SET", "k", "a b", "ex", "60", "GET"]);
  assert.deepEqual(text("SET k a b EX 60 GET"), [""]);
  for (const value of ["what you get", "the lease ends", "sign the lease 5"]) {
    assert.deepEqual(text(`SET k ${value} EX 60`), ["SET", "k", value, "EX", "60"]);
  }
  assert.deepEqual(text("SET k my ex will get"), ["SET", "k", "my ex will get"]);
});

Deno.test("parseRequests() turns a refused text line into a command without a name", () => {
  const values = [
    "love you xx",
    "a b KEEPTTL",
    "a b NX EX 5",
    '{"a": 1} NX',
    '"a b" c NX',
    '"a b NX',
  ];
  for (const value of values) assert.deepEqual(text(`SET k ${value}`), [""], value);
  assert.deepEqual(text(`RPUSH k "a b" "c`), [""]);
});

Deno.test("a batch forgets its refused lines when it is reset", () => {
  const connection = new ParsingConnection();
  connection.feed(latin1("PING\nSET k a b NX\n"));
  assert.deepEqual([...connection.batch.refusals.keys()], [1]);
  connection.feed(latin1("PING\nFOO\n"));
  assert.equal(connection.batch.refusals.size, 0);
});

Deno.test("parseRequests() parses any text line the same again, and changes no value without a reason", () => {
  const unit = fc.constantFrom(...`"'\\ \ta5`, " ", " NX", " xx", " EX 5", " TTL", " GET");
  const line = fc.tuple(
    fc.constantFrom("SET k ", "PUT k ", "RPUSH k ", "SET "),
    fc.string({ unit }),
  );
  fc.assert(
    fc.property(line, ([start, rest]) => {
      const input = `${start}${rest}\n`;
      const bytes = latin1(input + "\0".repeat(8));
      const batch = new RequestBatch();
      batch.reset(bytes, new DataView(bytes.buffer));
      assert.equal(parseRequests(batch, 0, input.length, LIMITS), input.length);
      batch.restoreLines(0);
      assert.equal(fromLatin1(bytes.subarray(0, input.length)), input);
      const args = text(start + rest);
      if (start === "PUT k " || start === "SET k " && !/NX|xx|EX|TTL/.test(rest)) {
        assert.equal(args[2], rest);
      } else if (start === "RPUSH k " && !/["']/.test(rest)) {
        assert.deepEqual(args.slice(2), rest.match(/\S+/g) ?? []);
      } else if (start === "SET k " && /\S\s+(NX|xx)( EX 5)?\s*$/.test(rest)) {
        assert.ok(args[0] === "" || args.slice(3).some((arg) => /^(NX|xx)$/.test(arg)));
      }
    }),
    { numRuns: 5000 },
  );
});
