// Turns the outcome of a call into a file, and reports what its user should know about it.
import type { ProxyRoute } from "../../config/proxy_settings.ts";
import { reasonOf } from "../../runtime/file_errors.ts";
import { repeatedBasePath, withProxyLocation } from "../client_answers.ts";
import type { ProxyParts } from "../proxy_parts.ts";
import {
  FILE_ORIGIN,
  type LinkOptions,
  mayHaveLinks,
  relinkedBody,
  relinkedHeaders,
} from "./answer_links.ts";
import { type KnownRequest, titleOf } from "./client_request.ts";
import { IssuedIds } from "./issued_ids.ts";
import type { CallOutcome, WholeAnswer } from "./recorded_call.ts";
import { formatRecording, type RecordedAnswer, textOf } from "./recording_file.ts";
import type { RecordingFile, RecordingFolder } from "./recording_folder.ts";
import type { RequestMatcher } from "./request_matcher.ts";
import type { RunSummary } from "./run_summary.ts";

export interface WriterParts extends Pick<ProxyParts, "log" | "budget"> {
  readonly routes: readonly ProxyRoute[];
  readonly matcher: RequestMatcher;
  readonly folder: RecordingFolder;
  readonly summary: RunSummary;
}

/** The most files that one line of the log names. */
const NAMED_FILES_MAX = 20;

export class RecordingWriter {
  readonly #parts: WriterParts;
  readonly #issuedIds = new IssuedIds();

  constructor(parts: WriterParts) {
    this.#parts = parts;
  }

  /** Notes an answer that a request has got from a file, although it could have gone upstream. */
  noteReplay(request: KnownRequest, file: RecordingFile, answer: RecordedAnswer): void {
    const { matched } = request;
    this.#issuedIds.add(matched, answer);
    if (file.account === null || file.account === matched.credentials.account) return;
    this.#parts.summary.addWarning(
      `requests with different API keys share ${file.path}, because keys are not matched: ` +
        "if their answers should differ, send each key's name as X-Sample",
    );
  }

  /** Returns the function that takes the outcome of a call that starts now. */
  begin(request: KnownRequest, sequence: number, links: LinkOptions): (end: CallOutcome) => void {
    const { summary, routes } = this.#parts;
    const { key, credentials: { account } } = request.matched;
    const onRecorded = summary.noteAttempt(key, account);
    return (outcome) => {
      if ("reason" in outcome) {
        const { reason, status } = outcome;
        const text = `${titleOf(request)}: ${reason}`;
        const isAboutAccount = status >= 400 && status <= 403;
        summary.addFailure(key, { text, account: isAboutAccount ? account : null });
        this.#warnOfStaleIds(request, status, "", []);
      } else if (outcome.head.status === 404 && repeatedBasePath(routes, request.report.path)) {
        summary.addProblem(`not recorded: ${titleOf(request)}: the base URL is wrong`);
      } else if (this.#write(request, sequence, this.#answerFor(request, outcome, links))) {
        onRecorded();
      }
    };
  }

  /** Returns an answer as its file has it. */
  #answerFor(
    request: KnownRequest,
    { head, body }: WholeAnswer,
    given: LinkOptions,
  ): RecordedAnswer {
    const { matched, isInference, target } = request;
    const { routes, path, clientOrigin } = given;
    const urlOf = (proxied: string) => FILE_ORIGIN + matched.credentials.stripUrl(proxied);
    const links = { routes, path, clientOrigin, urlOf };
    const headers = relinkedHeaders(withProxyLocation({ ...head, body: [] }, routes, path), links);
    const hasLinks = !isInference && mayHaveLinks(head, target.method, path);
    return {
      status: head.status,
      headers: this.#parts.matcher.answerHeaders(matched, headers),
      body: hasLinks ? relinkedBody(body, links) : body,
    };
  }

  /** Returns false if the file could not be written. */
  #write(request: KnownRequest, sequence: number, response: RecordedAnswer): boolean {
    const { folder, summary, log, budget } = this.#parts;
    const { matched } = request;
    const { status, body } = response;
    let text: string;
    let path: string;
    try {
      text = formatRecording({ sequence, request: matched.written, response });
      path = folder.write(matched, sequence, text);
    } catch (error) {
      const reason = `cannot write to ${folder.path}: ${reasonOf(error)}`;
      summary.hasFailed = true;
      summary.addProblem(`not recorded: ${titleOf(request)}: ${reason}`);
      return false;
    }
    const suspect = matched.credentials.suspectIn(matched.written.text);
    if (suspect !== null || matched.credentials.appearIn(text)) {
      const place = suspect === null ? "" : ` in ${suspect}`;
      log.warn(`${path} seems to hold a credential${place}: check it before you commit it`);
    }
    if (status >= 400 && !this.#warnOfStaleIds(request, status, textOf(body) ?? "", [path])) {
      log.inform(`recorded status ${status} in ${path}; delete it to try again`);
    }
    budget.onFreed(text.length);
    summary.recordedCount++;
    return true;
  }

  /** Names the replayed files whose IDs may have caused an error. Returns false if there are none. */
  #warnOfStaleIds(request: KnownRequest, status: number, error: string, own: string[]): boolean {
    const { folder, summary } = this.#parts;
    const keys = status >= 400 ? this.#issuedIds.causesOf(request.matched, status, error) : [];
    const files = keys.flatMap((key) => folder.filesOfKey(key));
    if (files.length === 0) return false;
    const paths = [...own, ...files.map(({ path }) => path)];
    const more = paths.length > NAMED_FILES_MAX ? ", ..." : "";
    // A new recording would not help if an equal request of this run has used up the ID.
    const remedy = files.every(({ account }) => account !== null)
      ? "send each test's name as X-Sample, so that it gets an ID of its own, and delete"
      : "run the test with --proxy-rerecord, or delete";
    summary.addWarning(
      `${titleOf(request)} got status ${status} for an ID from a replayed answer, which the ` +
        `provider may no longer know: ${remedy} ${
          paths.slice(0, NAMED_FILES_MAX).join(", ")
        }${more}`,
    );
    return true;
  }
}
