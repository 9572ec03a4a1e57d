// The number of clients that a limit on open files allows.

import assert from "node:assert/strict";
import {
  ClientFiles,
  clientsAllowed,
  findClientCapacity,
} from "../../../src/process/open_files.ts";
import { countSpareFiles } from "../../../src/runtime/file_table.ts";
import { needsLinux } from "../../support/needs.ts";

const CONFIG = {
  workerCount: 2,
  isPersistent: true,
  hosts: ["127.0.0.1"],
  port: 6379,
  httpPort: 7171,
  tlsPort: null,
  httpsPort: null,
  proxyPort: null,
  unixSocket: null,
  diskCacheBytes: 0,
};

Deno.test("findClientCapacity() allows the requested clients if there are enough descriptors", () => {
  let wanted = 0;
  const places = findClientCapacity(CONFIG, 10_000, (count) => wanted = count);
  assert.equal(places.clientsMax, 10_000);
  assert.equal(places.filesMax, null);
  assert.ok(wanted >= 1024 && wanted < 2000, `${wanted} files tried`);
  const few = findClientCapacity(CONFIG, 100, (count) => wanted = count);
  assert.equal(few.clientsTried, 100);
  assert.ok(wanted > 100 + few.httpMax && wanted < 1024, `${wanted} files tried`);
});

Deno.test("ClientFiles probes for descriptors ahead of new clients, and lowers the limit if they run out", () => {
  for (const limit of [4000, 9000, 100_000]) {
    const settings = { clientsMax: 10_000, connectedClients: 0 };
    let most = 0, tries = 0;
    const countFiles = (wanted: number) => {
      tries++;
      most = Math.max(most, wanted);
      return Math.max(0, Math.min(wanted, limit - settings.connectedClients));
    };
    const files = new ClientFiles(
      settings,
      findClientCapacity(CONFIG, settings.clientsMax, countFiles),
      countFiles,
    );
    for (let i = 0; i < 10; i++) assert.equal(files.probe(), null);
    assert.equal(tries, 1, "nothing is tried while nobody comes");
    let shortAt = 0;
    for (; settings.connectedClients < settings.clientsMax; settings.connectedClients += 100) {
      if (files.probe() !== null) shortAt = settings.connectedClients;
    }
    assert.ok(most < 2000, `${most} files at once`);
    assert.ok(tries < 50, `${tries} tries`);
    if (limit === 100_000) {
      assert.equal(settings.clientsMax, 10_000);
      continue;
    }
    assert.ok(shortAt > 0 && shortAt < settings.clientsMax, `found out at ${shortAt} clients`);
    const left = limit - settings.clientsMax;
    assert.ok(left > 256 && left < 1000, `${left} files for others than clients`);
    // Asked for more once more, by CONFIG SET: it is found out again.
    settings.clientsMax = 10_000;
    assert.notEqual(files.probe(), null);
    assert.ok(settings.clientsMax < limit);
  }
});

Deno.test("findClientCapacity() keeps files for log, HTTP and refused clients under every limit", () => {
  for (const found of [0, 30, 75, 100, 500, 1000]) {
    const { clientsMax, httpMax, lingeringMax, filesMax } = findClientCapacity(
      CONFIG,
      10_000,
      () => found,
    );
    assert.equal(filesMax, found);
    assert.ok(clientsMax >= 1);
    if (clientsMax === 1) continue;
    const used = clientsMax + httpMax + 2 * lingeringMax;
    assert.ok(found - used >= 50, `${found} files, ${used} for sockets`);
    assert.ok(used >= found * 0.9 - 86, `${found} files, only ${used} for sockets`);
  }
  const withoutHttp = findClientCapacity({ ...CONFIG, httpPort: null }, 10_000, () => 1000);
  assert.equal(withoutHttp.httpMax, 0);
});

Deno.test("clientsAllowed() probes beyond the startup count, unless the limit is known", () => {
  const never = () => assert.fail("files were opened");
  const enough = findClientCapacity(CONFIG, 100, (count) => count);
  assert.equal(clientsAllowed(enough, 100, 5, never), 100);
  assert.equal(clientsAllowed(enough, 5000, 5, (count) => count), 5000);
  const fewer = clientsAllowed(enough, 5000, 5, () => 3000);
  assert.ok(fewer > 2000 && fewer < 3000, String(fewer));
  const short = findClientCapacity(CONFIG, 5000, () => 1000);
  assert.equal(clientsAllowed(short, 5000, 5, never), short.clientsMax);
});

Deno.test("countSpareFiles() closes what it opened", needsLinux("/proc"), () => {
  const first = countSpareFiles(200);
  assert.equal(first, 200);
  const files = () => [...Deno.readDirSync("/proc/self/fd")].length, before = files();
  countSpareFiles(200);
  assert.equal(files(), before);
});
