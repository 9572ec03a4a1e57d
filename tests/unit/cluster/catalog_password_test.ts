// The replicated default user, on nodes whose configured password has changed.
import assert from "node:assert/strict";
import { usersText } from "../../../src/acl/initial_rules.ts";
import type { Users } from "../../../src/acl/users.ts";
import { Catalog } from "../../../src/cluster/catalog.ts";
import { SharedVersions } from "../../../src/process/shared_versions.ts";
import { createUsers, EnginePath } from "../../support/engine/engine_path.ts";

const { store, services } = new EnginePath(null, ["--maxmemory", "16mb"]).engine;

let nowMs = 0;

class Node {
  readonly users: Users;
  readonly catalog: Catalog;

  constructor(password: string) {
    const users = createUsers(usersText(password, null));
    this.users = users;
    this.catalog = new Catalog({
      store,
      clock: { readWallMs: () => ++nowMs },
      users: {
        password,
        read: () => users.text,
        change: (edit) => void users.load(edit(users.text)),
      },
      versions: new SharedVersions(services.metrics.memory.versions.text),
      clusterState: { formatLevel: 1 },
      recordBytesMax: 2 ** 20,
      onUsersChanged: () => {},
      onVersionChanged: () => {},
    });
  }

  get accepted(): string {
    const encoder = new TextEncoder();
    return ["old", "rotated", "new"]
      .filter((each) => this.users.isPassword("default", encoder.encode(each))).join();
  }

  /** Changes the password by a command, and replicates the change. */
  rotate(password: string, replica: Node): void {
    this.users.set("default", ["resetpass", `>${password}`]);
    for (const { text } of this.catalog.takeChanges()) replica.catalog.applyRecord(text);
  }

  /** Returns a node that starts with `password`, and reads this node's catalog. */
  restarted(password: string): Node {
    const node = new Node(password);
    for (const { text } of this.catalog.encode(this.catalog.contents)) {
      node.catalog.applyRecord(text);
    }
    return node;
  }
}

Deno.test("a rotated password stays until the configured one changes", () => {
  const primary = new Node("old");
  const replica = new Node("old");
  primary.rotate("rotated", replica);
  assert.equal(replica.accepted, "rotated");
  assert.equal(replica.restarted("old").accepted, "rotated");
  const renewed = replica.restarted("new");
  assert.equal(renewed.accepted, "new");
  // A node that still has the former configuration must not return to its password.
  renewed.users.set("app", ["on"]);
  renewed.catalog.takeChanges();
  assert.equal(renewed.restarted("old").accepted, "rotated");
  assert.equal(renewed.restarted("new").accepted, "new");
});

Deno.test("a command changes the password on a node that is configured with another one", () => {
  const primary = new Node("new");
  const replica = new Node("old");
  primary.rotate("rotated", replica);
  assert.equal(replica.accepted, "rotated");
  // As the next primary, it records that its own password was replaced too.
  replica.catalog.takeChanges();
  assert.equal(replica.restarted("old").accepted, "rotated");
  assert.equal(replica.restarted("new").accepted, "rotated");
});

Deno.test("a retired password does not return on a node whose configuration is outdated", () => {
  const replica = new Node("old");
  new Node("old").rotate("new", replica);
  const primary = replica.restarted("new");
  primary.rotate("rotated", replica);
  assert.equal(primary.restarted("old").accepted, "rotated");
});

Deno.test("another change of the default user keeps a node's newly configured password", () => {
  const primary = new Node("old");
  const replica = new Node("new");
  primary.users.set("default", ["-flushall"]);
  for (const { text } of primary.catalog.takeChanges()) replica.catalog.applyRecord(text);
  assert.equal(replica.accepted, "new");
  assert.match(replica.users.text, /-flushall/);
});

Deno.test("a primary adds the record to a default user that 0.10.0 has logged", () => {
  for (const [rule, expected] of [[">rotated", "rotated"], ["nopass", "old"]]) {
    const node = new Node("old");
    node.catalog.apply({
      users: [["default", `user default on ${rule} ~* &* +@all`]],
      scripts: [],
    });
    assert.equal(node.accepted, expected);
    assert.notDeepEqual(node.catalog.takeChanges(), []);
    assert.deepEqual(node.catalog.takeChanges(), []);
    assert.equal(node.restarted("old").accepted, expected);
    assert.equal(node.restarted("new").accepted, "new");
  }
});
