// Which file answers a request, among those whose requests differ only in masked text.
import assert from "node:assert/strict";
import { RecordingFolder } from "../../../src/proxy/recordings/recording_folder.ts";
import {
  type MatchedRequest,
  RequestMatcher,
} from "../../../src/proxy/recordings/request_matcher.ts";
import { MASK } from "../../../src/proxy/recordings/secret_formats.ts";
import { fileSecrets, filesFor } from "../../../src/proxy/recordings/secret_rivals.ts";
import { NO_MATCHING_FLAGS } from "../../support/proxy/matching_flags.ts";
import { fakeKey } from "../../support/proxy/secret_exchanges.ts";
import fc from "../../support/seeded_fast_check.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

type Mode = "record" | "rerecord" | "replay";

const matcher: RequestMatcher = new RequestMatcher(NO_MATCHING_FLAGS);

/** Each number stands for a key in the prompt. */
function match(
  secrets: readonly number[],
  ownKey = "unused",
  issued: string[] = [],
): MatchedRequest {
  const headers: [string, string][] = [["authorization", `Bearer ${ownKey}`]];
  const input: string = secrets.map((it) => it < 0 ? MASK : fakeKey(it)).join(" and ");
  return matcher.match({ method: "POST", url: "/a", headers }, JSON.stringify({ input }), issued);
}

/** Returns the answers. A new one names its request, and a miss is null. */
async function run(dir: string, mode: Mode, ...requests: number[][]): Promise<(string | null)[]> {
  const folder: RecordingFolder = new RecordingFolder({ mode, dir }, matcher, assert.fail);
  await folder.scanned;
  return requests.map((secrets) => {
    const request: MatchedRequest = match(secrets);
    folder.claim(request);
    const [file] = folder.answersTo(request);
    if (file !== undefined) return new TextDecoder().decode(folder.read(file).response.body);
    if (mode === "replay") return null;
    const response = { status: 200, headers: [], body: new TextEncoder().encode(`${secrets}`) };
    folder.write(request, { sequence: 0, replaces: 0, request: request.written, response });
    return `new ${secrets}`;
  });
}

/** Returns the lengths of each file's digests. */
function lengthsIn(dir: string): string[] {
  return [...Deno.readDirSync(dir)].map(({ name }) => {
    const { digests = [], version } = JSON.parse(Deno.readTextFileSync(`${dir}/${name}`));
    assert.equal(version, digests.length > 0 ? 2 : 1);
    return `${digests.map(({ length }: string) => length)}`;
  }).sort();
}

Deno.test("a file with digests answers its request, although it has that request's key in clear", () => {
  const headers: [string, string][] = [["authorization", "Bearer sk-1fake"]];
  const head = { method: "POST", url: "/a", headers };
  const { digests: found } = matcher.match({ ...head, headers: [] }, `pwd: sk-1fake ${MASK}`);
  const requests = [1, 2].map((it) => matcher.match(head, `pwd: sk-1fake ${fakeKey(it)}`).digests);
  const files = requests.map(([, key]) => ({ secrets: fileSecrets([key.slice(0, 2)], found) }));
  assert.deepEqual(requests.map((it) => filesFor(files, it, true)), files.map((it) => [it]));
});

Deno.test("a lone file has no digest, and answers any secret in a replay", async () => {
  using data = new DataDirectory();
  assert.deepEqual(await run(data.path, "record", [1], [1]), ["new 1", "1"]);
  assert.deepEqual(lengthsIn(data.path), [""]);
  assert.deepEqual(await run(data.path, "replay", [2], [-1]), ["1", "1"]);
  assert.deepEqual(await run(data.path, "record", [2]), ["1"]);
});

Deno.test("colliding files get a short digest of only the secret that differs", async () => {
  using data = new DataDirectory();
  assert.deepEqual(await run(data.path, "record", [9, 1, 9], [9, 2, 9]), [
    "new 9,1,9",
    "new 9,2,9",
  ]);
  assert.deepEqual(lengthsIn(data.path), ["0,2", "0,2"]);
  assert.deepEqual(
    await run(data.path, "replay", [8, 2, 8], [-1, 1, -1], [9, 3, 9]),
    ["9,2,9", "9,1,9", null],
  );
});

Deno.test("a later run adds and replaces single files, and the last one left answers all", async () => {
  using data = new DataDirectory();
  await run(data.path, "record", [1], [2]);
  assert.deepEqual(await run(data.path, "record", [3], [1]), ["new 3", "1"]);
  assert.deepEqual(await run(data.path, "rerecord", [2]), ["new 2"]);
  assert.deepEqual(await run(data.path, "replay", [1], [2], [3]), ["1", "2", "3"]);
  for (const { name } of [...Deno.readDirSync(data.path)].slice(1)) {
    Deno.removeSync(`${data.path}/${name}`);
  }
  assert.notEqual((await run(data.path, "replay", [4]))[0], null);
  assert.deepEqual(await run(data.path, "record", [4]), ["new 4"]);
});

Deno.test("an earlier file that may be either request's is given to neither", async () => {
  using data = new DataDirectory();
  await run(data.path, "record", [1]);
  assert.deepEqual(await run(data.path, "record", [2], [1], [2]), ["1", "new 1", "1"]);
  assert.deepEqual(await run(data.path, "replay", [2], [1]), [null, "1"]);
  assert.deepEqual(await run(data.path, "record", [2], [1]), ["new 2", "1"]);
  assert.deepEqual(await run(data.path, "replay", [2], [1]), ["2", "1"]);
});

Deno.test("a request's own key and an issued token count as the mask", () => {
  const { digests } = match([-1]);
  assert.deepEqual(match([1], fakeKey(1)).digests, digests);
  assert.deepEqual(match([1], "unused", [fakeKey(1)]).digests, digests);
  assert.notDeepEqual(match([1]).digests, digests);
});

Deno.test("requests that differ only after hundreds of secrets are told apart", async () => {
  using data = new DataDirectory();
  const requests: number[][] = [1, 2].map((last) => [...Array(300).fill(9), last]);
  await run(data.path, "record", ...requests);
  assert.deepEqual(await run(data.path, "replay", ...requests), requests.map(String));
});

Deno.test("each recorded request replays its own answer, also if short digests are equal", async () => {
  const byStart = Map.groupBy(Array(60).keys(), (it) => match([it]).digests[0].slice(0, 2));
  const alike: number[] = byStart.values().find(({ length }) => length > 1)!;
  const secrets = fc.array(fc.constantFrom(...alike, 100, -1), { minLength: 2, maxLength: 2 });
  await fc.assert(
    fc.asyncProperty(fc.array(secrets, { maxLength: 6 }), async (requests) => {
      using data = new DataDirectory();
      await run(data.path, "record", ...requests);
      assert.deepEqual(await run(data.path, "replay", ...requests), requests.map(String));
    }),
    { numRuns: 30, examples: [[[[100, 100], [alike[0], 100], [alike[1], 100]]]] },
  );
});
