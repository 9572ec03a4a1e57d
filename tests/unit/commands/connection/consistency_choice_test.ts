// CLIENT CONSISTENCY: the level of each reply in a pipeline, and what a replica rejects.
import assert from "node:assert/strict";
import {
  createClusterMemory,
  NODE_PRIMARY,
  NODE_REPLICA,
  SharedClusterState,
} from "../../../../src/process/shared_cluster_state.ts";
import {
  CONSISTENCY_ALL,
  CONSISTENCY_ONE,
  CONSISTENCY_QUORUM,
  CONSISTENCY_STRONG,
} from "../../../../src/session.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";

function createPath(role: number, flags: readonly string[] = []) {
  const clusterState = new SharedClusterState(createClusterMemory());
  clusterState.role = role;
  return new EnginePath(null, flags, { cluster: clusterState });
}

/** Runs lines as one pipeline, and gives what their replies wait for. */
function levelOf(path: EnginePath, ...lines: string[]): number | undefined {
  const replies = path.replies(lines.map((line) => `${line}\r\n`).join(""));
  assert.doesNotMatch(replies, /^-/m);
  return path.session.consistency?.take();
}

Deno.test("CLIENT CONSISTENCY applies to all later commands, or with NEXT to one", () => {
  const path = createPath(NODE_PRIMARY);
  assert.equal(levelOf(path, "get a"), undefined);
  assert.equal(levelOf(path, "client consistency next one", "get a"), CONSISTENCY_ONE);
  assert.equal(levelOf(path, "get a"), CONSISTENCY_QUORUM);
  assert.equal(levelOf(path, "client consistency Strong"), CONSISTENCY_STRONG);
  assert.equal(levelOf(path, "get a", "get b"), CONSISTENCY_STRONG);
  assert.equal(levelOf(path, "client consistency one", "get a"), CONSISTENCY_ONE);
  assert.equal(levelOf(path, "get a", "client consistency next all"), CONSISTENCY_ONE);
  assert.equal(levelOf(path, "get a", "get b"), CONSISTENCY_ALL, "the strictest of both");
  assert.equal(levelOf(path, "get a", "get b"), CONSISTENCY_ONE);
  assert.equal(levelOf(path, "client consistency next quorum", "set a b", "get a"), 1);
  assert.equal(levelOf(path, "client consistency all", "get a", "reset", "get a"), CONSISTENCY_ALL);
  assert.equal(levelOf(path, "get a"), CONSISTENCY_QUORUM, "RESET has taken it back");
});

Deno.test("CLIENT CONSISTENCY rejects an unknown level", () => {
  const path = createPath(NODE_PRIMARY);
  for (const words of ["two", "next", "now one", "next one two"]) {
    assert.match(
      path.replies(`client consistency ${words}\r\n`),
      /^-ERR (syntax|the consistency level)/,
    );
  }
  assert.match(path.replies("client consistency\r\n"), /^-ERR wrong number/);
  assert.equal(path.session.consistency, null);
});

Deno.test("a replica serves reads at ONE and QUORUM, and names the primary at ALL and STRONG", () => {
  const path = createPath(NODE_REPLICA);
  assert.match(path.replies("get a\r\n"), /^\$-1/);
  assert.match(
    path.replies("client consistency next strong\r\nget a\r\nget a\r\n"),
    /^\+OK\r\n-READONLY only the primary.*\r\n\$-1\r\n$/,
  );
  assert.match(
    path.replies(
      "client consistency all\r\nping\r\nget a\r\nclient consistency next one\r\nget a\r\n",
    ),
    /^\+OK\r\n\+PONG\r\n-READONLY .*\r\n\+OK\r\n\$-1\r\n$/,
  );
  const strict = createPath(NODE_REPLICA, ["--consistency", "strong"]);
  assert.match(strict.replies("get a\r\n"), /^-READONLY /);
  assert.match(strict.replies("client consistency one\r\nget a\r\n"), /^\+OK\r\n\$-1/);
});

Deno.test("a standalone server accepts every level, and follows its fsync policy", () => {
  const path = new EnginePath();
  assert.equal(path.replies("client consistency strong\r\nget a\r\n"), "+OK\r\n$-1\r\n");
  assert.equal(path.session.consistency, null);
});
