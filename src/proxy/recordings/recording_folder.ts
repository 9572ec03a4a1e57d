// The files of a folder of recordings, by the key of their request. No body stays in memory.
//
//   post-v1-threads.<key>.<sequence>.<checksum of the file>.json
//
// Files are never changed, and different contents have different names, so branches cannot conflict.
// A name is only a hint, which lets a replay start at once. Meanwhile a scan computes each key from
// the file's request, so that files still match after a rename, or with other flags.
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { join } from "node:path";
import { reasonOf } from "../../runtime/file_errors.ts";
import { sleep } from "../../runtime/sleep.ts";
import { ProxyError } from "../proxy_error.ts";
import { parseRecording, type Recording } from "./recording_file.ts";
import { firstDifference, nearest, type Sketch, sketchOf } from "./request_difference.ts";
import type { MatchedRequest, RequestMatcher } from "./request_matcher.ts";
import { replaceFile } from "../../runtime/file_replacement.ts";

export interface RecordingFile {
  readonly name: string;
  readonly path: string;
  key: string;
  sequence: number;
  isScanned: boolean;
  /** Null before the scan, and if the file is damaged. */
  sketch: Sketch | null;
  isUsed: boolean;
}

const NAME = /\.([\da-f]{16})(?:\.(\d{1,9}))?\.[\da-f]{8}\.json$/;
const LABEL_LENGTH_MAX = 48;
const SCAN_SLICE_MS = 5;

export class RecordingFolder {
  readonly files = new Set<RecordingFile>();
  /** Resolves when all keys are known. */
  readonly scanned: Promise<void>;
  readonly #matcher: RequestMatcher;
  readonly #warn: (text: string) => void;
  #byKey = new Map<string, RecordingFile[]>();

  constructor(readonly path: string, matcher: RequestMatcher, warn: (text: string) => void) {
    this.#matcher = matcher;
    this.#warn = warn;
    const entries = [...Deno.readDirSync(path)].filter((entry) => entry.isFile || entry.isSymlink);
    for (const name of entries.map(({ name }) => name).sort()) {
      if (/^[^.].*\.json$/i.test(name)) this.#add(name);
    }
    this.#index();
    this.scanned = this.#scanAll();
  }

  /** Returns a request's files, in the order of their answers. The caller may not change the list. */
  filesOf(key: string): readonly RecordingFile[] {
    return this.#byKey.get(key) ?? [];
  }

  /** Whether the names already tell a request's file at this index, so that the scan cannot matter. */
  isCertain(key: string, index: number): boolean {
    const file = this.filesOf(key)[index];
    if (file !== undefined) this.#scan(file);
    return file?.key === key && file.sequence <= index + 1;
  }

  /** Returns a file's size. If it has been deleted, forgets the file and returns null. */
  sizeBytes(file: RecordingFile): number | null {
    try {
      return Deno.statSync(file.path).size;
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw damaged(file, error);
      this.files.delete(file);
      this.#byKey.set(file.key, this.filesOf(file.key).filter((other) => other !== file));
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

  /** Adds a file atomically, and returns its path. Call it only after the scan. */
  write({ key, written: { method, url } }: MatchedRequest, sequence: number, text: string): string {
    const words = `${method} ${url.split("?")[0].slice(-LABEL_LENGTH_MAX)}`.toLowerCase();
    const label = words.match(/[a-z\d]{1,24}/g)?.slice(0, 8).join("-") ?? "request";
    const bytes = Buffer.from(text), checksum = createHash("sha256").update(bytes).digest("hex");
    const name = `${label}.${key}${sequence > 0 ? `.${sequence}` : ""}.${
      checksum.slice(0, 8)
    }.json`;
    Deno.mkdirSync(this.path, { recursive: true });
    replaceFile(join(this.path, name), bytes);
    const file = Object.assign(this.#add(name), { isScanned: true, isUsed: true });
    this.#byKey.getOrInsert(key, []).push(file);
    return file.path;
  }

  /** Names the nearest file, and how it differs from a request that has none. */
  explainMiss({ compared }: MatchedRequest): string {
    const file = nearest(compared, this.files);
    if (file === null) return `${this.path} has no valid recordings`;
    const difference = firstDifference(compared, this.#match(this.read(file)).compared);
    return `the nearest, ${file.path}, differs ${difference}`;
  }

  #add(name: string): RecordingFile {
    const [, key = "", sequence = "0"] = NAME.exec(name) ?? [], path = join(this.path, name);
    const file: RecordingFile = {
      name,
      path,
      key,
      sequence: Number(sequence),
      isScanned: false,
      sketch: null,
      isUsed: false,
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
    for (const [first, second] of this.#byKey.values()) {
      if (!second?.sketch || second.sequence > 0) continue;
      this.#warn(`${second.path} is ignored, because ${first.name} has the same request`);
    }
  }

  #scan(file: RecordingFile): void {
    if (file.isScanned) return;
    file.isScanned = true;
    try {
      const recording = this.read(file), { key, compared } = this.#match(recording);
      Object.assign(file, { key, sequence: recording.sequence, sketch: sketchOf(compared) });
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
