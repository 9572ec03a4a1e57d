// HTTP reads by users with random permissions: the fast paths agree with the general ones, and with
// the command that they stand for.
import assert from "node:assert/strict";
import { HttpPath } from "../../../support/engine/http_path.ts";
import { SEED } from "../../../support/seed.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

type RequestHeaders = Record<string, string>;

const ROUNDS = 100;
const USERS = ["ann", "bob"];
const COMMAND_RULES = ["+get", "+mget", "+@read", "+@all", "-get", "-mget", "-pttl", "+pttl"];
const KEY_RULES = ["~*", "~a", "~a*", "%R~ab*", "%W~*", "~?", "(+get ~b*)", "(+mget %R~a*)"];
const VALUES: Readonly<Record<string, string>> = {
  a: "1",
  ab: "2".repeat(20_000),
  abc: "",
  b: "4",
};
const KEYS = [...Object.keys(VALUES), "absent"];

async function answerOf(pending: Promise<Response>): Promise<[number, string, string | null]> {
  const response = await pending;
  return [response.status, await response.text(), response.headers.get("mayfly-ttl")];
}

async function isDenied(
  http: HttpPath,
  headers: RequestHeaders,
  words: string[],
): Promise<boolean> {
  return (await (await http.post("/v1/command", words, headers)).text()).includes("NOPERM");
}

/** Returns the status that all reads of the key have. */
async function compareGets(
  http: HttpPath,
  headers: RequestHeaders,
  key: string,
  label: string,
): Promise<number> {
  const allowedStatus = key in VALUES ? 200 : 404;
  const status = await isDenied(http, headers, ["GET", key]) ? 403 : allowedStatus;
  // A percent sign keeps a request off the fast path.
  const encoded = `%${key.charCodeAt(0).toString(16)}${key.slice(1)}`;
  for (const route of ["/v1/keys/", "/get?key="]) {
    const fast = await answerOf(http.request(route + key, { headers }));
    assert.deepEqual(fast, await answerOf(http.request(route + encoded, { headers })), label);
    assert.equal(fast[0] === 403, status === 403, label);
  }
  const head = await http.request(`/v1/keys/${key}`, { method: "HEAD", headers });
  assert.equal(head.status, status, label);
  return status;
}

async function compareMgets(
  http: HttpPath,
  headers: RequestHeaders,
  keys: string[],
  label: string,
): Promise<void> {
  const init = { method: "POST", headers: { ...headers, "content-type": "application/json" } };
  const body = JSON.stringify({ keys });
  const fast = await answerOf(http.request("/v1/mget", { ...init, body }));
  // A leading space keeps a body off the fast path.
  assert.deepEqual(
    fast,
    await answerOf(http.request("/v1/mget", { ...init, body: ` ${body}` })),
    label,
  );
  assert.equal(fast[0], await isDenied(http, headers, ["MGET", ...keys]) ? 403 : 200, label);
}

Deno.test("every HTTP read follows its user's current permissions, on any path", async () => {
  const random = randomFrom(SEED);
  const draw = (choices: readonly string[]): string => choices[random.below(choices.length)];
  const http = new HttpPath({ users: USERS.map((user) => `user ${user} on >pw`).join("\n") });
  for (const [key, body] of Object.entries(VALUES)) {
    await http.request(`/v1/keys/${key}?ttl=60`, { method: "PUT", body });
  }
  const statuses = new Set<number>();
  for (let round = 0; round < ROUNDS; round++) {
    const rules = [draw(COMMAND_RULES), draw(COMMAND_RULES), draw(KEY_RULES)];
    const change = ["ACL", "SETUSER", draw(USERS), "reset", "on", ">pw", ...rules];
    assert.match(await (await http.post("/v1/command", change)).text(), /"OK"/);
    for (const user of USERS) {
      const headers = { authorization: `Basic ${btoa(`${user}:pw`)}` };
      const keys = [draw(KEYS), draw(KEYS)];
      const label = `seed ${SEED}: ${user} reads ${keys} after ${change.join(" ")}`;
      for (const key of keys) statuses.add(await compareGets(http, headers, key, label));
      await compareMgets(http, headers, keys, label);
    }
  }
  assert.deepEqual([...statuses].sort(), [200, 403, 404]);
});
