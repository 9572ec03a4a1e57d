// Requests for keys of another node: where they are sent.
import assert from "node:assert/strict";
import type { GroupFacts, MemberFacts } from "../../../../src/process/shared_cluster_state.ts";
import { withOwnerLocation } from "../../../../src/server/http/owner_redirects.ts";
import { UNBLOCKED_BY_ROLE } from "../../../../src/protocol/error_replies.ts";
import { commandProblem } from "../../../../src/server/http/problem.ts";

const member = (port: number, http?: string): MemberFacts => ({
  epoch: 1,
  node: `${port}`,
  address: `10.0.0.2:${port}`,
  inbox: `${port}`,
  ports: {},
  role: "primary",
  health: "alive",
  sequence: 0,
  ...http === undefined ? {} : { http },
});
const members = [member(7001, "10.0.0.2:7101"), member(7002)];
const facts: GroupFacts = {
  name: "test",
  epoch: 1,
  groups: [{ number: 1, slots: [], members }],
  members,
  skipped: 0,
  problem: null,
  loads: 0,
};

Deno.test("a request for another node's key is redirected there, with the same path and query", async () => {
  const ask = (reply: string) =>
    withOwnerLocation(commandProblem(reply), "http://localhost:7171/v1/keys/a%20b?db=0", { facts });
  const answer = ask("MOVED 5 10.0.0.2:7001");
  assert.equal(answer.status, 307);
  assert.equal(answer.headers.get("location"), "http://10.0.0.2:7101/v1/keys/a%20b?db=0");
  assert.equal((await answer.json()).detail, "MOVED 5 10.0.0.2:7001");
  const written = ask("READONLY You can't write against a read only replica.");
  assert.equal(written.headers.get("location"), "http://10.0.0.2:7101/v1/keys/a%20b?db=0");
  assert.equal(ask("MOVED 5 10.0.0.2:7002").status, 503, "it has no HTTP");
  assert.equal(ask("CLUSTERDOWN Hash slot not served").status, 503);
  assert.equal(ask(UNBLOCKED_BY_ROLE).status, 503);
  assert.equal(ask("ERR syntax error").status, 400);
});
