// Warns where a recording may change a test's result, and names the remedy.
import { SAMPLE_HEADER } from "../keys/hashed_headers.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import { type KnownRequest, titleOf } from "./client_request.ts";
import { IssuedIds, type Issuer, newIds } from "./issued_ids.ts";
import type { RecordedAnswer } from "./recording_file.ts";
import type { RecordingFile, RecordingFolder } from "./recording_folder.ts";
import type { RunSummary } from "./run_summary.ts";
import { MASK } from "./secret_formats.ts";
import { adviceOn, differingNames } from "./unmatched_headers.ts";

/** The most files that one line of the log names. */
const NAMED_FILES_MAX = 20;
/** The statuses with which providers answer an unknown ID, without always naming it. */
const UNKNOWN_ID_STATUSES: readonly number[] = [403, 404, 410];
const SAMPLE_ADVICE = "send each test's name as X-Sample";
const RERECORD_ADVICE = "run the test with --proxy-rerecord";

export class RunAdvisor {
  readonly #folder: RecordingFolder;
  readonly #summary: RunSummary;
  readonly #isReplay: boolean;
  readonly #ids = new IssuedIds();
  /** The `textKey` of the first request with ignored text that each key has answered. */
  readonly #firstTexts = new Map<string, string>();

  /** Whether a replay has chosen among several samples. */
  #hasChosenSample: boolean = false;

  constructor(folder: RecordingFolder, summary: RunSummary, isReplay: boolean) {
    this.#folder = folder;
    this.#summary = summary;
    this.#isReplay = isReplay;
  }

  /** Takes each request that gets an answer, from a file or from the upstream. */
  onAnswer(request: KnownRequest): void {
    const { key, textKey } = request.matched;
    if (request.isSequenced || textKey === key) return;
    if (this.#firstTexts.getOrInsert(key, textKey) === textKey) return;
    const name = this.#folder.filesOfKey(key).at(0)?.path ?? titleOf(request);
    this.#summary.addWarning(
      `--proxy-ignore-text made different requests of this run equal, as for ${name}: ` +
        "if their answers should differ, narrow the pattern",
      `text ${key}`,
    );
  }

  onReplay(
    request: KnownRequest,
    file: RecordingFile,
    answer: RecordedAnswer,
    wasUsed: boolean,
  ): void {
    const { matched, isInference, isSequenced } = request;
    if (isSequenced || !this.#isReplay) {
      this.#ids.add(matched, newIds(matched.written, answer), file.account, true);
    }
    this.#hasChosenSample ||= request.isSampled && this.#folder.answersTo(matched).length > 1;
    if (wasUsed && isInference && isSequenced) {
      this.#summary.addWarning(
        `${file.path} was repeated, although its request changes state: ${RERECORD_ADVICE}`,
      );
    }
  }

  /** Takes a request whose answer differs from that in `file`, which this run has written. */
  onOtherAnswer(request: KnownRequest, file: RecordingFile): void {
    const names = differingNames(file.unmatchedHeaders ?? [], request.matched.unmatchedHeaders);
    if (names.length === 0) return;
    this.#summary.addWarning(
      `a request that differs only in ${
        names.join(" and ")
      } got another answer than ${file.path}, ` +
        `which it gets in a replay: ${adviceOn(names)}`,
      `headers ${names}`,
    );
  }

  /** Takes a request that has got a new file, and the IDs that its answer has issued. */
  onRecorded(request: KnownRequest, sequence: number, ids: string[]): void {
    const { matched, isInference, isSequenced } = request;
    const issuers = isSequenced ? this.#ids.issuersOf(matched) : [];
    this.#ids.add(matched, ids, matched.credentials.account, false);
    const earlier = issuers.filter(({ account }) => account === null);
    if (isInference && earlier.length > 0) {
      this.#summary.addWarning(
        `${titleOf(request)} continued from ${this.#pathsOf(earlier, [])}, but the provider also ` +
          `has the requests that followed when that was recorded: ${RERECORD_ADVICE}`,
      );
    }
    const isNamed = headerValue(matched.written.headers, SAMPLE_HEADER) !== undefined;
    // Any session serves any upload.
    const startsUpload = headerValue(matched.written.headers, "x-goog-upload-command") === "start";
    const isOrdered = isSequenced && sequence > 1;
    if (isOrdered && ids.length > 0 && issuers.length === 0 && !isNamed && !startsUpload) {
      this.#summary.addWarning(
        `equal requests to ${titleOf(request)} get their IDs in order, so tests that share them ` +
          `replay only in this order: ${SAMPLE_ADVICE}`,
      );
    }
  }

  /**
   * Names the replayed files whose IDs may have caused an error, after `ownPaths`. Returns false if
   * there are none.
   */
  onError(request: KnownRequest, status: number, error: string, ownPaths: string[]): boolean {
    if (
      status >= 400 && request.matched.credentials.secrets.values().some((it) => it.endsWith(MASK))
    ) {
      this.#summary.addWarning(
        `${
          titleOf(request)
        } got status ${status} for a masked token from a replayed answer: ${RERECORD_ADVICE}`,
      );
    }
    const isSuspect = (id: string) => UNKNOWN_ID_STATUSES.includes(status) || error.includes(id);
    const issuers = status >= 400 ? this.#ids.issuersOf(request.matched, isSuspect) : [];
    const replayed = issuers.filter(({ isReplayed }) => isReplayed);
    if (replayed.length === 0) return false;
    // A new recording would not help if an equal request of this run has used up the ID.
    const remedy = replayed.every(({ account }) => account !== null)
      ? `${SAMPLE_ADVICE}, so that it gets an ID of its own, and delete`
      : `${RERECORD_ADVICE}, or delete`;
    this.#summary.addWarning(
      `${titleOf(request)} got status ${status} for an ID from a replayed answer, which the ` +
        `provider may no longer know: ${remedy} ${this.#pathsOf(replayed, ownPaths)}`,
    );
    return true;
  }

  /** Whether a request uses an ID that the provider has just issued to the same API key. */
  usesOwnId({ matched }: KnownRequest): boolean {
    const { account } = matched.credentials;
    return this.#ids.issuersOf(matched).some((issuer) => issuer.account === account);
  }

  /** Returns an addition to the explanation of a miss, which may be empty. */
  missHint({ matched }: KnownRequest): string {
    const isShared = ({ key }: Issuer) => this.#folder.filesOfKey(key).length > 1;
    const hasSharedId: boolean = this.#ids.issuersOf(matched).some(isShared);
    if (!hasSharedId && !this.#hasChosenSample) return "";
    return `; it may have got another test's ${
      hasSharedId ? "ID" : "sample"
    }, because equal requests ` +
      `get their answers in order: ${SAMPLE_ADVICE}, and record again`;
  }

  #pathsOf(issuers: readonly Issuer[], first: readonly string[]): string {
    const files = issuers.flatMap(({ key }) => this.#folder.filesOfKey(key));
    const paths = [...new Set([...first, ...files.map(({ path }) => path)])];
    return paths.slice(0, NAMED_FILES_MAX).join(", ") +
      (paths.length > NAMED_FILES_MAX ? ", ..." : "");
  }
}
