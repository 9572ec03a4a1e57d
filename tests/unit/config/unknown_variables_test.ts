// Which environment variables cause a warning, and which name it suggests.
import assert from "node:assert/strict";
import { environmentSpellings, FLAG_NAMES } from "../../../src/config/flags.ts";
import { unknownVariableWarnings } from "../../../src/config/unknown_variables.ts";
import { readPage } from "../../support/manual.ts";

Deno.test("unknownVariableWarnings() suggests the likely name, and shows no value", () => {
  const meant: Record<string, string> = {
    PASSWORD: "REQUIREPASS",
    PASWORD_FILE: "REQUIREPASS_FILE",
    REQUIRE_PASS: "REQUIREPASS",
    MAXMEMORY_POLCY: "MAXMEMORY_POLICY",
    HTPP_PORT: "HTTP_PORT",
    BIND: "HOST",
    MODEL_VERSION: "PROXY_MODEL_VERSION",
  };
  for (const [typed, name] of Object.entries(meant)) {
    assert.deepEqual(unknownVariableWarnings({ [`MAYFLY_${typed}`]: "secret" }), [
      `MAYFLY_${typed} is not a setting, and is ignored: did you mean MAYFLY_${name}?`,
    ]);
  }
  assert.deepEqual(unknownVariableWarnings({ MAYFLY_ID: "1", "MAYFLY_PASSWORD: secret": "" }), [
    "MAYFLY_ID is not a setting, and is ignored: see mayfly --help",
    "MAYFLY_PASSWORD... is not a setting, and is ignored: did you mean MAYFLY_REQUIREPASS?",
  ]);
});

Deno.test("unknownVariableWarnings() accepts the variables of flags, launchers and tests", () => {
  const pages = [
    "docs/running.md",
    "docs/migrating.md",
    ".github/CONTRIBUTING.md",
    "tools/build/self_extractor.sh",
    "tools/gate/run_tests.ts",
    "tools/gate/test_variants.ts",
    "tests/support/proxy/trained/trained_server.ts",
  ];
  const named = pages.flatMap((page) => readPage(page).match(/MAYFLY_\w+/g)!);
  for (const name of ["HOME", ...FLAG_NAMES.flatMap(environmentSpellings), ...named]) {
    assert.deepEqual(unknownVariableWarnings({ [name]: "1" }), []);
  }
});

Deno.test("unknownVariableWarnings() accepts the variables of Kubernetes services", () => {
  for (const service of ["MAYFLY", "MAYFLY_REPLICAS"]) {
    const environment: Record<string, string> = {
      [`${service}_SERVICE_HOST`]: "10.0.0.1",
      [`${service}_SERVICE_PORT`]: "7272",
      [`${service}_SERVICE_PORT_PROXY`]: "7272",
      [`${service}_PORT`]: "tcp://10.0.0.1:7272",
      [`${service}_PORT_7272_TCP`]: "tcp://10.0.0.1:7272",
      [`${service}_PORT_7272_TCP_PROTO`]: "tcp",
      [`${service}_PORT_7272_TCP_PORT`]: "7272",
      [`${service}_PORT_7272_TCP_ADDR`]: "10.0.0.1",
    };
    assert.deepEqual(unknownVariableWarnings(environment), []);
  }
});
