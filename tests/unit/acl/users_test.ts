// ACL users without a server: rules and their text, permission checks in a batch, and passwords.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fc from "../../support/seeded_fast_check.ts";
import { sha256Hex } from "../../../src/bytes/digest.ts";
import { mergeEntries } from "../../../src/acl/denial_log.ts";
import { createUsersMemory } from "../../../src/acl/shared_users.ts";
import { usersText } from "../../../src/acl/initial_rules.ts";
import { Users } from "../../../src/acl/users.ts";
import { COMMANDS } from "../../../src/commands/table.ts";
import { invocationOf } from "../../support/engine/invocation.ts";
import { createUsers, EnginePath } from "../../support/engine/engine_path.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

Deno.test("sha256Hex() returns the standard digest for any bytes", () => {
  fc.assert(fc.property(fc.uint8Array({ maxLength: 300 }), (given) => {
    assert.equal(sha256Hex(given), createHash("sha256").update(given).digest("hex"));
  }));
});

Deno.test("Users keeps command rules as given, except those that a later rule replaces", () => {
  const users = createUsers();
  const rulesAfter = (...rules: string[]) => {
    assert.equal(users.set("a", rules), null);
    return users.find("a")!.selectors[0].commandText;
  };
  assert.equal(rulesAfter("+@all", "-@hash", "-@slow", "+hget"), "+@all -@hash -@slow +hget");
  assert.equal(
    rulesAfter("-debug", "+debug|object"),
    "+@all -@hash -@slow +hget -debug +debug|object",
  );
  assert.equal(rulesAfter("+debug", "-hget"), "+@all -@hash -@slow +debug -hget");
  assert.equal(rulesAfter("nocommands", "+zadd"), "-@all +zadd");
});

Deno.test("a user's line reproduces the same user, whatever the rules were", () => {
  const rule = fc.constantFrom(
    ...("on off nopass resetpass >a >b ~a* ~b %R~c* %W~c* &x &y* resetkeys resetchannels allkeys +get " +
      "-get +@read -@write +@all -@all +config|get -config +select|0 +@hash allchannels").split(
        " ",
      ),
    "(~d* +set)",
    "clearselectors",
  );
  fc.assert(fc.property(fc.array(rule, { maxLength: 12 }), (rules) => {
    const users = createUsers();
    for (const each of rules) users.set("a", [each]);
    const line = users.find("a")?.line ?? "user a off sanitize-payload resetchannels -@all";
    const again = createUsers(usersText("", line));
    assert.equal(again.find("a")!.line, line);
    const text = (user: Users) =>
      user.find("a")!.selectors.map(({ allowed, hasAllCommands }) => [
        hasAllCommands ? "all" : [...allowed].sort(),
      ]);
    if (rules.length > 0) assert.deepEqual(text(again), text(users));
  }));
});

Deno.test("any accepted user names and patterns can be parsed again", () => {
  const text = fc.string({
    unit: fc.constantFrom(..."ab*~&%+()[]#> \t\u00a0\ufeffé"),
    maxLength: 6,
  });
  const name = fc.oneof(fc.constantFrom("", "off", "on", "user", "(", ")"), text);
  const rule = fc.oneof(
    fc.constantFrom("%R~*", "%W~*", "on", "reset", "(~a) ~b)", "(~a))", "(~a\u00a0b)", "+@all"),
    fc.tuple(fc.constantFrom("~", "%R~", "&", "(~", "(~a &", ">"), text, fc.constantFrom("", ")"))
      .map((parts) => parts.join("")),
  );
  fc.assert(fc.property(fc.array(fc.tuple(name, fc.array(rule, { maxLength: 4 }))), (calls) => {
    const users = createUsers();
    for (const [name, rules] of calls) users.set(name, rules);
    assert.equal(createUsers(usersText("", users.text)).text, users.text);
  }));
});

Deno.test("creating a user with very many rules of any kind does not take quadratic time", () => {
  const count = 40_000, beganMs = performance.now();
  const kinds: readonly ((i: number) => string)[] = [
    (i) => `~app:${i}:*`,
    (i) => `&news:${i}`,
    (i) => `+select|${i}`,
    (i) => `#${i.toString(16).padStart(64, "0")}`,
  ];
  const rules = kinds.flatMap((rule) => Array.from({ length: count }, (_, i) => rule(i)));
  const users = createUsers(), selectors = Array.from({ length: 1000 }, (_, i) => `(~${i} +get)`);
  assert.equal(users.set("a", ["resetchannels", ...rules, ...selectors]), null);
  const { selectors: [own, ...more], passwords } = users.find("a")!;
  const sizes = [own.keys.length, own.channels.size, own.firstArguments.get("select")!.size];
  assert.deepEqual([...sizes, passwords.size], Array(kinds.length).fill(count));
  assert.equal(more.length, selectors.length);
  // This takes a second or two. Quadratic behaviour would take minutes.
  assert.ok(performance.now() - beganMs < 20_000);
});

Deno.test("an invalid rule changes nothing, nor do the other rules of its call", () => {
  const users = createUsers(), { version } = users;
  assert.match(users.set("a", ["on", "+nosuch"])!, /modifier '\+nosuch': Unknown command/);
  assert.equal(users.find("a"), undefined);
  assert.equal(users.version, version);
});

Deno.test("with allchannels as the default, new users, new selectors and resets get all channels", () => {
  const users = createUsers(),
    channels = (name: string) =>
      users.find(name)!.selectors.map(({ hasAllChannels, channels }) =>
        hasAllChannels || [...channels]
      );
  users.set("old", ["on"]);
  users.set("old", ["+get"], true);
  users.set("new", ["on", "(~a* +get)", "(resetchannels &b +set)"], true);
  assert.deepEqual([channels("old"), channels("new")], [[[]], [true, true, ["b"]]]);
  users.set("new", ["reset"], true);
  users.set("old", ["reset"]);
  assert.deepEqual([channels("old"), channels("new")], [[[]], [true]]);
  assert.match(users.set("next", ["&a"], true)!, /'&a': Adding a pattern after/);
  assert.equal(users.load("user file on\nuser none on resetchannels", true), null);
  assert.deepEqual([channels("file"), channels("none")], [[true], [[]]]);
});

Deno.test("concurrent changes from several workers are all kept", () => {
  const memory = createUsersMemory(usersText("", null));
  const [one, other] = [0, 1].map(() => new Users(memory, () => COMMANDS));
  one.refresh();
  other.refresh();
  one.set("a", ["on", "+get"]);
  other.set("b", ["on"]);
  one.set("a", ["+set"]);
  other.refresh();
  assert.deepEqual(other.all.map(({ name }) => name), ["a", "b", "default"]);
  assert.equal(other.find("a")!.selectors[0].commandText, "-@all +get +set");
});

Deno.test("an ACL file is loaded completely or not at all, and errors name lines but no passwords", () => {
  const users = createUsers(usersText("secret", "user app on >pass ~app:* +@all\n"));
  assert.equal(users.isPassword("app", bytes("pass")), true);
  assert.equal(users.isPassword("default", bytes("secret")), true);
  assert.equal(users.isPassword("default", bytes("")), false);
  const problem = users.load("user b on\nnobody\nuser c on >hidden x\nuser b off")!;
  for (
    const part of [
      /line 2: should start with user/,
      /line 3: Error in rule 3 of user 'c'/,
      /line 4: .*'b'.*twice/,
    ]
  ) {
    assert.match(problem, part);
  }
  assert.doesNotMatch(users.load("user c >a#hidden (")!, /hidden/);
  assert.doesNotMatch(users.load("user c on hidden\nuser d +hidden\nuser e (hidden")!, /hidden/);
  assert.equal(users.find("b"), undefined);
  // All three kinds of line ending.
  assert.match(users.load("user b on\ruser c on\r\nnobody\r")!, /^ERR line 3: should start/);
  assert.equal(users.load("user b on"), null);
  assert.equal(users.find("app"), undefined);
  assert.equal(
    users.isPassword("default", bytes("secret")),
    true,
    "a file without default keeps it",
  );
});

Deno.test("each command of a batch is checked, and those after AUTH as the new user", () => {
  const path = new EnginePath(), { users } = path.engine.services;
  users.set("app", ["on", "nopass", "~app:*", "+get", "+set"]);
  const denied = "-NOPERM No permissions to access a key\r\n";
  const replies = path.replies(
    "SET b 0\r\nAUTH app x\r\nSET app:1 1\r\nSET app 1\r\nGET app:1\r\nGET b\r\nGET app:\r\nGET app:1\r\n" +
      "AUTH default x\r\nGET b\r\n",
  );
  assert.equal(
    replies,
    `+OK\r\n+OK\r\n+OK\r\n${denied}$1\r\n1\r\n${denied}$-1\r\n$1\r\n1\r\n+OK\r\n$1\r\n0\r\n`,
  );
});

Deno.test("merged() combines identical denials within a minute, across workers", () => {
  const entry = (atMs: number, object = "get") => ({
    reason: "command" as const,
    context: "toplevel" as const,
    object,
    userName: "a",
    id: atMs,
    createdAtMs: atMs,
    atMs,
    client: "",
    count: 1,
  });
  const all = mergeEntries([entry(1000), entry(2000), entry(900_000), entry(1500, "set")], 10);
  assert.deepEqual(all.map(({ object, count, atMs }) => [object, count, atMs]), [
    ["get", 1, 900_000],
    ["get", 2, 2000],
    ["set", 1, 1500],
  ]);
  assert.equal(mergeEntries([entry(1), entry(2, "set")], 1).length, 1);
});

Deno.test("the rules of ACL SETUSER are hidden from MONITOR and SLOWLOG: some are passwords", () => {
  const invocation = invocationOf(["ACL", "SETUSER", "app", ">secret", "on"]);
  assert.deepEqual(COMMANDS.get("acl|setuser").definition.secrets!(invocation), [2, 3, 4]);
});

Deno.test("a read-only user gets no lease, because a lease makes others wait", () => {
  const path = new EnginePath(), { users } = path.engine.services;
  const answers = (...rules: string[]) => {
    users.set("app", ["reset", "on", "nopass", ...rules]);
    const [, ...replies] = path.replies(
      "AUTH app x\r\nGET k\r\nGETLEASE k LEASE 1\r\nAUTH default x\r\n",
    )
      .split(/\r\n(?=[-+$*])/);
    return replies.slice(0, 2).map((reply) => /^[-]\w+ /.exec(reply)?.[0] ?? reply[0]);
  };
  assert.deepEqual(answers("~*", "+@read"), ["$", "-NOPERM "]);
  assert.deepEqual(answers("%R~*", "+@all"), ["$", "-NOPERM "]);
  assert.deepEqual(answers("~k", "+@read", "+@write"), ["$", "*"]);
  assert.deepEqual(answers("~k", "+get", "+getlease"), ["$", "*"]);
});

Deno.test("a user restricted to a prefix may use only the keys and prefixes below it", () => {
  const path = new EnginePath(), { users } = path.engine.services;
  users.set("app", ["on", "nopass", "~app:*", "+@all"]);
  const permissions = users.permissionsOf("app")!;
  const isDenied = (...words: string[]) => {
    const { batch, argCount } = invocationOf(words);
    return permissions.denial(COMMANDS.get(words[0]), batch, 0, argCount) !== null;
  };
  assert.equal(isDenied("get", "app:1"), false);
  assert.notEqual(isDenied("delprefix", "app:v1:"), true);
  assert.notEqual(isDenied("delprefix", "app"), false);
  const mayUse = (reads: boolean, writes: boolean, ...prefixes: string[]) =>
    users.permissionsOf("app")!.mayUsePrefixes(
      COMMANDS.get("ft.info"),
      invocationOf(["ft.info", "index"]),
      prefixes.map(bytes),
      { reads, writes },
    );
  assert.ok(mayUse(true, true, "app:", "app:v1:") && !mayUse(true, false, "app:", "ap"));
  users.set("app", ["reset", "%R~*", "%W~b*", "~c[1-9]*", "+ft.info"]);
  assert.ok(mayUse(true, false, "", "b") && mayUse(false, true, "b") && !mayUse(true, true, "b"));
  assert.ok(!mayUse(false, true, "c1") && !mayUse(false, true, ""));
  users.set("app", ["reset", "~b*", "(~c* +ft.info)"]);
  assert.ok(
    mayUse(true, true, "c") && !mayUse(true, true, "b"),
    "one set of rules allows all of it",
  );
  // Keys after options, some of whose values look like the STREAMS keyword.
  assert.equal(isDenied("xread", "COUNT", "1", "STREAMS", "app:1", "app:2", "0", "0"), false);
  assert.equal(isDenied("xread", "COUNT", "1", "STREAMS", "app:1", "other", "0", "0"), true);
  const read = ["xreadgroup", "COUNT", "1", "GROUP", "g", "streams"];
  assert.equal(isDenied(...read, "STREAMS", "app:1", ">"), false);
  assert.equal(isDenied(...read, "STREAMS", "other", ">"), true);
});

Deno.test("rules that modify a wildcard keep the rest of it", () => {
  const users = createUsers();
  assert.equal(users.set("a", ["on", "nopass", "%R~*", "%W~*", "+@all", "-ping"]), null);
  assert.deepEqual(["time", "ping"].map((name) => users.permissionsOf("a")!.mayRun(name)), [
    true,
    false,
  ]);
  assert.match(users.find("a")!.line, / on nopass /);
  assert.match(users.set("a", ["~more"]) ?? "", /after the \* pattern/);
});

Deno.test("ACL commands list each name once, count deleted users, and explain a denial", () => {
  const path = new EnginePath();
  const run = (line: string): string => path.replies(`${line}\r\n`);
  path.engine.services.users.set("a", ["on", "+publish", "&news"]);
  assert.equal(run("ACL CAT admin").match(/config\|set/g)?.length, 1);
  assert.match(run("ACL DRYRUN a GET k"), /no permissions to run the 'get' command/);
  assert.match(run("ACL DRYRUN a PUBLISH other m"), /no permissions to access the 'other' channel/);
  assert.equal(run("ACL DRYRUN a PUBLISH news m"), "+OK\r\n");
  assert.equal(createUsers(usersText("", "user a")).delete(["a", "missing"]), 1);
});
