// Turns the outcome of a call into a file, or into an entry of the run's summary.
import type { ProxyRoute } from "../../config/proxy_settings.ts";
import { reasonOf } from "../../runtime/file_errors.ts";
import { repeatedBasePath, withProxyLocation } from "../admission/client_answers.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import {
  FILE_ORIGIN,
  type LinkOptions,
  mayHaveLinks,
  relinkedBody,
  relinkedHeaders,
} from "./answer_links.ts";
import { type KnownRequest, titleOf } from "./client_request.ts";
import { newIds } from "./issued_ids.ts";
import type { CallOutcome, WholeAnswer } from "./recorded_call.ts";
import { formatRecording, type RecordedAnswer, textOf } from "./recording_file.ts";
import type { RecordingFolder } from "./recording_folder.ts";
import type { RequestMatcher } from "./request_matcher.ts";
import type { RunAdvisor } from "./run_advisor.ts";
import type { RunSummary } from "./run_summary.ts";

export interface WriterParts extends Pick<ProxyParts, "log" | "budget"> {
  readonly routes: readonly ProxyRoute[];
  readonly matcher: RequestMatcher;
  readonly folder: RecordingFolder;
  readonly summary: RunSummary;
  readonly advisor: RunAdvisor;
}

export class RecordingWriter {
  readonly #parts: WriterParts;

  constructor(parts: WriterParts) {
    this.#parts = parts;
  }

  /** Returns the function that takes the outcome of a call that starts now. */
  begin(request: KnownRequest, sequence: number, links: LinkOptions): (end: CallOutcome) => void {
    const { summary, advisor, routes } = this.#parts;
    const { key, credentials: { account } } = request.matched;
    const onRecorded = summary.noteAttempt(key, account);
    return (outcome) => {
      if ("reason" in outcome) {
        const { reason, status } = outcome;
        const text = `${titleOf(request)}: ${reason}`;
        const isAboutAccount = status >= 400 && status <= 403;
        summary.addFailure(key, { text, account: isAboutAccount ? account : null });
        advisor.onError(request, status, "", []);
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
    const { matched } = request;
    const { routes, path, clientOrigin } = given;
    const urlOf = (proxied: string) => FILE_ORIGIN + matched.credentials.stripUrl(proxied);
    const links = { routes, path, clientOrigin, urlOf };
    const headers = relinkedHeaders(withProxyLocation({ ...head, body: [] }, routes, path), links);
    return {
      status: head.status,
      headers: this.#parts.matcher.answerHeaders(matched, headers),
      body: mayHaveLinks(request, head) ? relinkedBody(body, links) : body,
    };
  }

  /** Returns false if the file could not be written. */
  #write(request: KnownRequest, sequence: number, response: RecordedAnswer): boolean {
    const { folder, summary, advisor, log, budget } = this.#parts;
    const { matched } = request;
    const { status, body } = response;
    const ids = newIds(matched.written, response);
    const replaces = sequence > 0 && ids.length > 0 ? folder.replacedCount(matched) : 0;
    let text: string;
    let path: string;
    try {
      text = formatRecording({ sequence, replaces, request: matched.written, response });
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
    if (status >= 400 && !advisor.onError(request, status, textOf(body) ?? "", [path])) {
      log.inform(`recorded status ${status} in ${path}; delete it to try again`);
    }
    advisor.onRecorded(request, sequence, ids);
    budget.onFreed(text.length);
    summary.recordedCount++;
    return true;
  }
}
