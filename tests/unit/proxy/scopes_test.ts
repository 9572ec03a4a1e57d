// Which requests share the scope in which the proxy learns a model's versions.
import assert from "node:assert/strict";
import { Scopes } from "../../../src/proxy/versions/scopes.ts";

Deno.test("a scope depends on the URL, version, model and credentials, but not on Accept", () => {
  const scopes = new Scopes();
  const { id } = scopes.of("/a", "", "m", []);
  assert.notEqual(scopes.of("/b", "", "m", []).id, id);
  assert.notEqual(scopes.of("/a", " declared 2", "m", []).id, id);
  assert.notEqual(scopes.of("/a", "", "n", []).id, id);
  assert.notEqual(scopes.of("/a", "", "m", [["authorization", "x"]]).id, id);
  assert.equal(scopes.of("/a", "", "m", [["accept", "x"]]).id, id);
});
