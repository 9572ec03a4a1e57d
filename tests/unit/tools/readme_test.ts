// The manual matches the code: its tables are generated, it covers every setting, and its links
// resolve.

import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { dirname, normalize } from "node:path/posix";
import { TESTED_VERSION } from "../../../src/runtime/deno_version.ts";
import { FLAG_NAMES } from "../../../src/config/flags.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";
import { listParameters } from "../../../src/config/parameters.ts";
import { SUBCOMMANDS } from "../../../src/config/subcommands.ts";
import { createSettingsMemory, Settings } from "../../../src/config/settings.ts";
import { MAY_IMPORT } from "../../../tools/lint/layout_rules.ts";
import { GENERATED_PAGES, withTables } from "../../manual/manual_tables.ts";
import { anchors, filesUnder, localTargets, PAGES, readPage } from "../../support/manual.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

Deno.test("the manual's tables of commands and flags match the code", () => {
  for (const page of GENERATED_PAGES) {
    const text = readPage(page);
    assert.equal(text, withTables(page, text), "run: deno task manual");
  }
});

Deno.test("the page on configuration names every flag, and all that CONFIG SET changes", () => {
  const page = readPage("docs/reference/configuration.md");
  for (const name of FLAG_NAMES) {
    if (name === "requirepass") continue; // it cannot stand on the command line
    assert.match(page, new RegExp(`^\\| (\\*\\*)?\`--${name} `, "m"), name);
  }
  const parsed = parseConfig([], {}, { coreCount: 2, memoryBytes: 2 ** 30 });
  assert.ok("ok" in parsed);
  const settings = new Settings(createSettingsMemory(parsed.ok));
  const log = { fsync: 0, intervalMs: 100, compactBytesMin: 0, compactPercent: 0 };
  for (const { name, set } of listParameters(settings, parsed.ok, 2 ** 30, log)) {
    if (set === undefined) continue;
    assert.ok(page.includes(`\`${name}\``) || page.includes(`**\`--${name} `), name);
  }
});

Deno.test("the manual's example configuration file is valid", () => {
  const [, text] = /^```\n(# mayfly\.conf\n[^]*?)^```$/m.exec(
    readPage("docs/reference/configuration.md"),
  )!;
  const read = () => ({ ok: text });
  const parsed = parseConfig(["--config", "x"], {}, { coreCount: 2, memoryBytes: 2 ** 30 }, read);
  assert.ok("ok" in parsed, JSON.stringify(parsed));
  assert.equal(parsed.ok.port, 6380);
});

Deno.test("every task that the manual names exists", () => {
  const { tasks } = JSON.parse(Deno.readTextFileSync(`${ROOT}deno.json`));
  for (const page of PAGES) {
    for (const [, task] of readPage(page).matchAll(/deno(?:@[\d.]+)? task ([a-z]+(?::[a-z]+)?)/g)) {
      assert.ok(task in tasks, `${page} names the task ${task}`);
    }
  }
});

Deno.test("the task mayfly runs each subcommand as serve runs the server", () => {
  const { tasks } = JSON.parse(Deno.readTextFileSync(`${ROOT}deno.json`));
  assert.equal(`${tasks.mayfly.command} serve`, tasks.serve.command);
});

Deno.test("every task has a description of one line", () => {
  const { tasks } = JSON.parse(Deno.readTextFileSync(`${ROOT}deno.json`));
  for (const name in tasks) assert.match(tasks[name].description, /^.{10,80}$/, name);
});

Deno.test("the page on running has each subcommand", () => {
  const page = readPage("docs/running.md");
  for (const name of Object.keys(SUBCOMMANDS)) {
    assert.match(page, new RegExp(`^\\| \`${name}[\` ]`, "m"), name);
  }
});

Deno.test("the README of src/ or the layout rules describe each folder of src/", () => {
  const rows = [
    ...readPage("src/README.md").matchAll(/^\| `([\w/]+)\/` +\|/gm),
    ...readPage("tools/lint/layout_rules.ts").matchAll(/^ {2}"(proxy\/\w+)", \/\/ \w/gm),
  ];
  const folders = [...Deno.readDirSync(`${ROOT}src`)].filter(({ isDirectory }) => isDirectory);
  const subfolders = Object.keys(MAY_IMPORT).filter((name) => name.includes("/"));
  assert.deepEqual(
    rows.map(([, folder]) => folder).sort(),
    [...folders.map(({ name }) => name), ...subfolders].sort(),
  );
});

Deno.test("the profiling example in the guide for contributors runs", async () => {
  const [, text] = /^```ts\n([^]*?)^```$/m.exec(
    readPage(".github/CONTRIBUTING.md").split("## Speed")[1],
  )!;
  const short = text.replaceAll('"./', `"${pathToFileURL(ROOT)}`).replace("500_000", "10");
  assert.notEqual(short, text);
  await import(`data:application/typescript,${encodeURIComponent(short)}`);
});

Deno.test("every link and image in the manual points to an existing file and heading", () => {
  const methods = ["bench", "bench/peers", "bench/savings"].map((folder) => `${folder}/README.md`);
  for (const page of [...PAGES, ...methods, ".github/CONTRIBUTING.md", "src/README.md"]) {
    for (const target of localTargets(readPage(page))) {
      const [file, anchor] = target.split("#");
      const path = file === "" ? page : normalize(`${dirname(page)}/${file}`);
      assert.ok(isFile(path), `${page} links to ${target}: no such file`);
      if (anchor === undefined) continue;
      assert.ok(anchors(readPage(path)).has(anchor), `${page} links to ${target}: no such heading`);
    }
  }
});

Deno.test("every page and heading that the source names exists", () => {
  const mentions = filesUnder("src").flatMap((file) => [
    ...readPage(file).matchAll(/(?:see ([A-Z][\w ]+) in )?(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g),
  ]);
  assert.notEqual(mentions.length, 0);
  for (const [mention, heading, page, fragment] of mentions) {
    assert.ok(isFile(page), `${mention}: no such file`);
    const anchor = fragment ?? heading?.toLowerCase().replaceAll(" ", "-");
    if (anchor === undefined) continue;
    assert.ok(anchors(readPage(page)).has(anchor), `${mention}: no such heading`);
  }
});

Deno.test("the proxy's guide and troubleshooting do not send users to the source", () => {
  for (const name of ["proxy", "troubleshooting"]) {
    assert.doesNotMatch(readPage(`docs/${name}.md`), /\]\((\.\.\/)+src\//, name);
  }
});

Deno.test("the README's table links to every page", () => {
  const linked = new Set(localTargets(readPage("README.md")));
  for (const page of PAGES.slice(1)) assert.ok(linked.has(page), page);
});

Deno.test("the README has at most 150 lines, and its two commands on the first screen", () => {
  const lines = readPage("README.md").trimEnd().split("\n");
  assert.ok(lines.length <= 150, `${lines.length} lines`);
  for (const task of ["serve", "test"]) {
    assert.ok(lines.slice(0, 20).includes(`npx --yes deno@${TESTED_VERSION} task ${task}`), task);
  }
});

Deno.test("the README's results name their settings, and the benchmarks' peer", () => {
  const [results] = /^## Results$[^]*?^## /m.exec(readPage("README.md"))!;
  const benchmarks = readPage("docs/reference/benchmarks.md");
  for (const term of ["default settings", "`everysec`", "p99", "proxy", "break-even"]) {
    assert.ok(results.includes(term), term);
  }
  assert.match(results, /\]\(docs\/results\.svg\)/);
  const [peer] = /Redis \d+\.\d+/.exec(results)!;
  assert.ok(benchmarks.includes(`The peers are ${peer}`), "the peer's version differs");
});

function isFile(path: string): boolean {
  try {
    return Deno.statSync(`${ROOT}${path}`).isFile;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}
