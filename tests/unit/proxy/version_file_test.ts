// The warnings about a corrupt file of model versions.
import assert from "node:assert/strict";
import { parseRecords } from "../../../src/process/shared_versions.ts";
import { ProxyLog } from "../../../src/proxy/outcomes/proxy_log.ts";
import { firstDigest } from "../../../src/proxy/versions/digest_history.ts";
import { versionFileIn } from "../../../src/proxy/versions/version_file.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const IDENTITY = { id: "http://model.invalid m", upstream: "http://model.invalid" };
const VALID = { ...firstDigest(IDENTITY, "m", "1"), savedAtMs: 1 };

Deno.test("invalid records in the file get one warning, and the others still apply", async () => {
  using data = new DataDirectory();
  const cases = [
    [[VALID, { ...VALID, expiresAtMs: 1 }], [VALID], /^$/],
    [[VALID, { ...VALID, version: 2 }], [VALID], /invalid record 2 in .*proxy-versions\.json/],
    [[null, VALID, { ...VALID, source: "x" }], [VALID], /invalid record 1 and 1 more in/],
    [VALID, [], /proxy-versions\.json: it is not an array/],
  ] as const;
  for (const [content, records, warning] of cases) {
    const warnings: string[] = [];
    const logger = { info() {}, warning: (text: string) => void warnings.push(text) };
    const file = versionFileIn(data.path, new ProxyLog(logger, new SharedArrayBuffer(48)));
    Deno.writeTextFileSync(`${data.path}/proxy-versions.json`, JSON.stringify(content));
    await file.read();
    assert.deepEqual(parseRecords(await file.read()), records);
    assert.match(warnings.join(), warning);
    assert.ok(warnings.length <= 1);
  }
});
