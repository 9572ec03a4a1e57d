// Which files of a folder answer a request, if several claim to be its first answer.
import assert from "node:assert/strict";
import { IgnoredText } from "../../../src/proxy/recordings/ignored_text.ts";
import { RecordingFolder } from "../../../src/proxy/recordings/recording_folder.ts";
import { RequestMatcher } from "../../../src/proxy/recordings/request_matcher.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NO_MATCHING_FLAGS } from "../../support/proxy/matching_flags.ts";

const matcher = new RequestMatcher(NO_MATCHING_FLAGS, new IgnoredText([String.raw`\d+`]));
const open = (dir: string) => new RecordingFolder({ mode: "record", dir }, matcher, () => {});
const match = (input: string) =>
  matcher.match({ method: "POST", url: "/v1/responses", headers: [] }, JSON.stringify({ input }));

/** Adds a file whatever the folder holds, as a merge of two branches does. Returns its path. */
async function add(dir: string, input: string, sequence: number, answer: string): Promise<string> {
  const folder = open(dir);
  await folder.scanned;
  const request = match(input);
  const response = { status: 200, headers: [], body: new TextEncoder().encode(answer) };
  return folder.write(request, { sequence, replaces: 0, request: request.written, response }).path;
}

Deno.test("a second file without a number takes no place in a sequence", async () => {
  using data = new DataDirectory();
  const firsts = [await add(data.path, "a", 0, "x"), await add(data.path, "a", 0, "y")];
  const second = await add(data.path, "a", 2, "z");
  const folder = open(data.path);
  await folder.scanned;
  assert.deepEqual(folder.answersTo(match("a")).map(({ path }) => path), [
    firsts.sort()[0],
    second,
  ]);
});

Deno.test("a request with ignored text waits for the scan, which finds its own sequence", async () => {
  using data = new DataDirectory();
  const paths: Record<string, string[]> = { "day 1": [], "day 2": [] };
  for (const [input, own] of Object.entries(paths)) {
    for (const sequence of [1, 2]) own.push(await add(data.path, input, sequence, input));
  }
  const folder = open(data.path);
  assert.equal(folder.isCertain(match("day 2"), 0), false);
  await folder.scanned;
  for (const [input, own] of Object.entries(paths)) {
    assert.deepEqual(folder.answersTo(match(input)).map(({ path }) => path), own);
  }
});
