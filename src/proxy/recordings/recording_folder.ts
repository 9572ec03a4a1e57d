// The files of a folder of recordings, by the key of their request. No body stays in memory.
//
//   post-v1-threads.<key>.<sequence>.<checksum of the file>.json
//
// Different contents have different names, so branches cannot conflict.
// A name is only a hint, which lets a replay start at once. Meanwhile a scan computes each key from
// the file's request, so that files still match after a rename, or with other flags.
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Recordings } from "../../config/proxy_settings.ts";
import { reasonOf } from "../../runtime/file_errors.ts";
import { replaceFile } from "../../runtime/file_replacement.ts";
import { sleep } from "../../runtime/sleep.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { formatRecording, parseRecording, type Recording } from "./recording_file.ts";
import { firstDifference, nearest, type Sketch, sketchOf } from "./request_difference.ts";
import type { MatchedRequest, RequestMatcher } from "./request_matcher.ts";
import { type Digests, separating } from "./secret_digests.ts";
import { claim, type FileSecrets, fileSecrets, filesFor } from "./secret_rivals.ts";
import type { UnmatchedHeaders } from "./unmatched_headers.ts";

export interface RecordingFile {
  /** Both change if the file gets its digests or masks. */
  name: string;
  path: string;
  key: string;
  /** Both are empty before the scan. */
  exactKey: string;
  clearKey: string;
  secrets: FileSecrets;
  sequence: number;
  /** As in `Recording`. It is 0 before the scan. */
  replaces: number;
  isScanned: boolean;
  /** Null before the scan, and if the file is damaged. */
  sketch: Sketch | null;
  /** The number of requests that have got its answer in this run. */
  useCount: number;
  /** The digest of its request's API key if this run has written the file, or else null. */
  account: string | null;
  /** Likewise the headers of its request that took no part in matching. */
  unmatchedHeaders: UnmatchedHeaders | null;
}

const NAME = /\.([\da-f]{16})(?:\.(\d{1,9}))?\.[\da-f]{8}\.json$/;
const LABEL_LENGTH_MAX = 48;
const SCAN_SLICE_MS = 5;

export class RecordingFolder {
  readonly files = new Set<RecordingFile>();
  /** Resolves when all keys are known. */
  readonly scanned: Promise<void>;
  readonly path: string;
  /** The files that new answers have replaced. */
  readonly replacedPaths = new Set<string>();
  readonly #mode: Recordings["mode"];
  readonly #matcher: RequestMatcher;
  readonly #warn: (text: string) => void;
  #byKey = new Map<string, RecordingFile[]>();
  /** The keys whose files were recorded as different requests. */
  readonly #mergedKeys = new Set<string>();
  /**
   * The keys whose sequence of IDs has been replaced by a shorter one. Other tests had the rest, and
   * would now be given the live IDs of the test that was recorded again.
   */
  readonly #partialKeys = new Set<string>();
  readonly #replacedCounts = new Map<string, number>();

  constructor({ mode, dir }: Recordings, matcher: RequestMatcher, warn: (text: string) => void) {
    this.path = dir;
    this.#mode = mode;
    this.#matcher = matcher;
    this.#warn = warn;
    const entries = [...Deno.readDirSync(dir)].filter((entry) => entry.isFile || entry.isSymlink);
    for (const name of entries.map(({ name }) => name).sort()) {
      if (/^[^.].*\.json$/i.test(name)) this.#add(name);
    }
    this.#index();
    this.scanned = this.#scanAll();
  }

  /** Returns all files of a key. The caller may not change the list. */
  filesOfKey(key: string): readonly RecordingFile[] {
    return this.#byKey.get(key) ?? [];
  }

  /** Returns the files that may answer a request, in the order of their answers. */
  answersTo(request: MatchedRequest): RecordingFile[] {
    return this.#filesOf(request)
      .filter((file) => !this.#isOutdated(file))
      // Only one file without a number counts.
      .filter(({ sequence }, index) => index === 0 || sequence > 0);
  }

  /** Whether the names already tell a request's file at this index, so that the scan cannot matter. */
  isCertain(request: MatchedRequest, index: number): boolean {
    const { key, clearKey, digests } = request;
    const file = key === clearKey && digests.length === 0
      ? this.answersTo(request)[index]
      : undefined;
    if (file !== undefined) this.#scan(file);
    return file?.key === key && file.sequence <= index + 1 && file.replaces === 0;
  }

  /** Takes a request's files for those of its secrets, so that no other gets them while recording. */
  claim(request: MatchedRequest): void {
    if (this.#mode === "replay") return;
    for (const { secrets } of this.answersTo(request)) claim(secrets, request.digests);
  }

  /** Returns the files that a request's new file hides in a replay, since they have no digests. */
  hiddenBy(request: MatchedRequest): RecordingFile[] {
    return this.#rivalsOf(request)
      .filter(({ secrets }) => secrets.isClaimed && secrets.isAnonymous);
  }

  /** Returns the length of the sequence that `--proxy-rerecord` replaces for a request. */
  replacedCount(request: MatchedRequest): number {
    if (this.#mode !== "rerecord") return 0;
    return this.#replacedCounts.getOrInsertComputed(`${request.key} ${request.digests}`, () => {
      const files = this.#filesOf(request);
      return Math.max(files.length, files.at(0)?.replaces ?? 0);
    });
  }

  /** Returns a file's size. If it has been deleted, forgets the file and returns null. */
  sizeBytes(file: RecordingFile): number | null {
    try {
      return Deno.statSync(file.path).size;
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw damaged(file, error);
      this.#forget(file.key, [file]);
      return null;
    }
  }

  /** Throws a `ProxyError` that names the file if it is damaged. */
  read(file: RecordingFile): Recording {
    try {
      return parseRecording(Deno.readFileSync(file.path));
    } catch (error) {
      throw damaged(file, error);
    }
  }

  /** Adds a file atomically, and returns its path and text. Call it only after the scan. */
  write(
    request: MatchedRequest,
    recording: Omit<Recording, "digests">,
    useCount: number = 1,
  ): { path: string; text: string } {
    const { key, exactKey, credentials: { account } } = request;
    const digests = this.#separate(request);
    const text = formatRecording({ ...recording, digests });
    const name = this.#save(key, recording, text);
    const older = this.#filesOf(request).filter((file) => this.#isOutdated(file));
    const file = Object.assign(this.#add(name), {
      exactKey,
      clearKey: exactKey,
      secrets: { ...fileSecrets(digests, []), known: request.digests, isClaimed: true },
      account,
      unmatchedHeaders: request.unmatchedHeaders,
      isScanned: true,
      useCount,
    });
    this.#forget(key, older);
    this.#byKey.getOrInsert(key, []).push(file);
    for (const { path } of older.filter(({ path }) => path !== file.path)) {
      rmSync(path, { force: true });
      this.replacedPaths.add(path);
    }
    // The same answer has the same name.
    this.replacedPaths.delete(file.path);
    return { path: file.path, text };
  }

  /** Names the nearest file, and how it differs from a request that has none. */
  explainMiss({ key, compared }: MatchedRequest): string {
    const rival = this.filesOfKey(key).at(0);
    if (rival !== undefined) {
      return `${rival.path} and others differ from it only in masked text: send the text that was ` +
        "recorded, or ignore it with --proxy-ignore-text or --proxy-ignore-field";
    }
    const file = nearest(compared, this.files);
    if (file === null) return `${this.path} has no valid recordings`;
    const difference = firstDifference(compared, this.#match(this.read(file)).compared);
    return `the nearest, ${file.path}, differs ${difference}`;
  }

  /** Writes a file, and returns its name. */
  #save(key: string, { request, sequence }: Omit<Recording, "digests">, text: string): string {
    const { method, url } = request;
    const words = `${method} ${url.split("?")[0].slice(-LABEL_LENGTH_MAX)}`.toLowerCase();
    const label = words.match(/[a-z\d]{1,24}/g)?.slice(0, 8).join("-") ?? "request";
    const bytes = Buffer.from(text);
    const checksum = createHash("sha256").update(bytes).digest("hex").slice(0, 8);
    const name = `${label}.${key}${sequence > 0 ? `.${sequence}` : ""}.${checksum}.json`;
    Deno.mkdirSync(this.path, { recursive: true });
    replaceFile(join(this.path, name), bytes);
    return name;
  }

  /** Returns the digests for a request's new file, and adds theirs to this run's files with its key. */
  #separate(request: MatchedRequest): Digests {
    const earlier = this.answersTo(request);
    const inClear = earlier.filter(({ exactKey, clearKey }) => clearKey !== exactKey);
    if (earlier.length > 0 && inClear.length === 0) return earlier[0].secrets.written;
    const rivals = this.#rivalsOf(request);
    const digests = separating(request.digests, rivals.map(({ secrets }) => secrets));
    // The files of a sequence must show the same of their secrets, or one would hide the others.
    for (const file of inClear) this.#rewrite(file, digests, request.digests);
    const anonymous = rivals.filter(({ secrets }) => secrets.isAnonymous);
    // A file of an earlier run may be this request's, although another has got it first.
    if (anonymous.some(({ account }) => account === null)) return digests;
    for (const file of anonymous) {
      const { known } = file.secrets;
      const own = digests.map(({ length }, index) => known[index].slice(0, length));
      this.#rewrite(file, own, known);
    }
    return digests;
  }

  /** Saves a file with today's masks in its request, and with these digests. */
  #rewrite(file: RecordingFile, digests: Digests, known: Digests): void {
    const old = this.read(file);
    const recording = { ...old, request: this.#match(old).written, digests };
    const name = this.#save(file.key, recording, formatRecording(recording));
    if (name !== file.name) rmSync(file.path, { force: true });
    const secrets = { ...fileSecrets(digests, []), known, isClaimed: true };
    Object.assign(file, { name, path: join(this.path, name), secrets, clearKey: file.exactKey });
  }

  /** Returns the files whose requests differ from this one only in masked text. */
  #rivalsOf({ key, digests }: MatchedRequest): RecordingFile[] {
    const files = this.filesOfKey(key);
    const own = new Set(filesFor(files, digests, false));
    return files.filter((file) => !own.has(file));
  }

  /** Prefers the files with the request's own text and IDs, as long as these tell them apart. */
  #filesOf({ key, exactKey, clearKey, digests }: MatchedRequest): readonly RecordingFile[] {
    const files = filesFor(this.filesOfKey(key), digests, this.#mode === "replay");
    if (!this.#mergedKeys.has(key)) return files;
    const clear = files.filter((file) => file.clearKey === clearKey);
    const exact = files.filter((file) => file.exactKey === exactKey);
    return [clear, exact].find(({ length }) => length > 0) ?? files;
  }

  /** Whether a file is to be replaced, instead of being used. */
  #isOutdated({ account, key }: RecordingFile): boolean {
    if (account !== null || this.#mode === "replay") return false;
    return this.#mode === "rerecord" || this.#partialKeys.has(key);
  }

  #forget(key: string, files: readonly RecordingFile[]): void {
    for (const file of files) this.files.delete(file);
    if (files.length > 0) {
      this.#byKey.set(key, this.filesOfKey(key).filter((file) => this.files.has(file)));
    }
  }

  #add(name: string): RecordingFile {
    const [, key = "", sequence = "0"] = NAME.exec(name) ?? [], path = join(this.path, name);
    const file: RecordingFile = {
      name,
      path,
      key,
      exactKey: "",
      clearKey: "",
      secrets: fileSecrets([], []),
      sequence: Number(sequence),
      replaces: 0,
      isScanned: false,
      sketch: null,
      useCount: 0,
      account: null,
      unmatchedHeaders: null,
    };
    this.files.add(file);
    return file;
  }

  #index(): void {
    // A file that `isCertain()` has found by its name must keep its rank.
    const rank = ({ name, key, sequence }: RecordingFile) =>
      2 * Math.max(1, sequence) + Number(NAME.exec(name)?.[1] !== key);
    this.#byKey = Map.groupBy(this.files, ({ key }) => key);
    for (const files of this.#byKey.values()) files.sort((a, b) => rank(a) - rank(b));
  }

  async #scanAll(): Promise<void> {
    let pausesAtMs = 0;
    for (const file of this.files) {
      if (performance.now() >= pausesAtMs) {
        await sleep(0);
        pausesAtMs = performance.now() + SCAN_SLICE_MS;
      }
      this.#scan(file);
    }
    this.#index();
    for (const [key, files] of this.#byKey) {
      const groups = [...Map.groupBy(files, ({ secrets }) => `${secrets.known}`).values()];
      // A request's own key may be one that such a file has in clear.
      const clearCount = groups.filter(([{ secrets }]) => secrets.written.length === 0).length;
      if (clearCount > 1) this.#mergedKeys.add(key);
      for (const equal of groups) {
        if (equal.length > 1) this.#reportRivals(equal);
        if (equal.length < equal[0].replaces) this.#partialKeys.add(key);
      }
    }
  }

  /** Warns of the files that all claim to be a request's first answer. */
  #reportRivals(files: readonly RecordingFile[]): void {
    const [first, ...rivals] = files.filter(({ sketch, sequence }) => sketch && sequence <= 1);
    for (const { path, key, clearKey, sequence } of rivals) {
      if (clearKey !== first.clearKey) {
        this.#mergedKeys.add(key);
        this.#warn(
          `${first.path} and ${path} differ only in text of --proxy-ignore-text ` +
            "or in generated IDs: each answers its own request, and the first answers all that equal neither",
        );
      } else if (sequence === 0) {
        this.#warn(`${path} is ignored, because ${first.name} has the same request`);
      }
    }
  }

  #scan(file: RecordingFile): void {
    if (file.isScanned) return;
    file.isScanned = true;
    try {
      const recording = this.read(file);
      const { key, exactKey, clearKey, digests, compared } = this.#match(recording);
      const { sequence, replaces } = recording;
      Object.assign(file, {
        key,
        exactKey,
        clearKey,
        secrets: fileSecrets(recording.digests, digests),
        sequence,
        replaces,
        sketch: sketchOf(compared),
      });
    } catch (error) {
      // The file keeps the key in its name, so that its request gets the same error.
      this.#warn((error as Error).message);
    }
  }

  #match({ request }: Recording): MatchedRequest {
    return this.#matcher.match(request, request.text);
  }
}

function damaged({ path }: RecordingFile, error: unknown): ProxyError {
  return new ProxyError("damagedRecording", `cannot use the recording ${path}: ${reasonOf(error)}`);
}
