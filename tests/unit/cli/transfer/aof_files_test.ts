// Manifests of append-only directories, as editors and failed copies leave them.
import assert from "node:assert/strict";
import { basename } from "node:path";
import { AofCommands } from "../../../../src/cli/transfer/aof_commands.ts";
import { findAofFiles } from "../../../../src/cli/transfer/aof_files.ts";

const FILES = ["a.2.base.rdb", "a.2.incr.aof", "a.3.incr.aof"];
const LINES = FILES.map((file) => `file ${file} seq ${file[2]} type ${file[4]}`);
const TEXT = LINES.join("\n");

Deno.test("findAofFiles() returns all files of a manifest, or throws", () => {
  const folder = Deno.makeTempDirSync();
  using _ = { [Symbol.dispose]: () => Deno.removeSync(folder, { recursive: true }) };
  for (const file of [...FILES, "a.1.incr.aof"]) Deno.writeTextFileSync(`${folder}/${file}`, "*");
  const find = (text: string, name = ""): string[] => {
    Deno.writeTextFileSync(`${folder}/a.manifest`, text);
    return findAofFiles(`${folder}/${name}`)!.map((path) => basename(path));
  };
  for (const end of ["\n", "\r", "\r\n", " startoffset 7\t\n\n"]) {
    assert.deepEqual(find(["\ufeff# a comment", ...LINES].join(end)), FILES);
  }
  const broken = [
    "# a comment\n",
    "\0".repeat(100),
    LINES.join(" "),
    LINES.slice(1).join("\n"),
    `${TEXT}\n${LINES[2]}`,
    TEXT.replace("type i", "type I"),
    TEXT.replace("seq 3", "seq x"),
    ...Array.from(TEXT, (_, length) => TEXT.slice(0, length)),
  ];
  for (const text of broken) assert.throws(() => find(text), /a\.manifest /, text);
  assert.throws(() => find("", FILES[1]), /a\.manifest lists no files/);
  Deno.truncateSync(`${folder}/${FILES[0]}`);
  assert.throws(() => [...new AofCommands([`${folder}/${FILES[0]}`]).all()], /truncated/);
});
