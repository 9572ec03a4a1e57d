// Turns the outcome of a call into a file, or into an entry of the run's summary.
import { latin1 } from "../../bytes/latin1.ts";
import type { ProxyRoute } from "../../config/proxy_settings.ts";
import { reasonOf } from "../../runtime/file_errors.ts";
import { repeatedBasePath, withProxyLocation } from "../admission/client_answers.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import { isStreamType } from "../messages/stream_types.ts";
import {
  FILE_ORIGIN,
  type LinkOptions,
  mayHaveLinks,
  relinkedBody,
  relinkedHeaders,
} from "./answer_links.ts";
import { type KnownRequest, titleOf } from "./client_request.ts";
import { issuedTokens } from "./credentials.ts";
import { newIds } from "./issued_ids.ts";
import type { CallOutcome, WholeAnswer } from "./recorded_call.ts";
import { type RecordedAnswer, textOf } from "./recording_file.ts";
import type { RecordingFile, RecordingFolder } from "./recording_folder.ts";
import type { RequestMatcher } from "./request_matcher.ts";
import type { RunAdvisor } from "./run_advisor.ts";
import type { RunSummary } from "./run_summary.ts";
import { haveSameContent } from "./unmatched_headers.ts";

export interface WriterParts extends Pick<ProxyParts, "log" | "budget"> {
  readonly routes: readonly ProxyRoute[];
  readonly matcher: RequestMatcher;
  readonly folder: RecordingFolder;
  readonly summary: RunSummary;
  readonly advisor: RunAdvisor;
}

const ISSUED_MAX: number = 1024;

export class RecordingWriter {
  /**
   * The latest secrets that clients have got from answers. They are masked in later requests too,
   * because a replay gives clients the mask instead.
   */
  readonly issued: Set<string> = new Set();
  readonly #parts: WriterParts;

  constructor(parts: WriterParts) {
    this.#parts = parts;
  }

  /** Returns the function that takes the outcome of a call that starts now. */
  begin(request: KnownRequest, sequence: number, links: LinkOptions): (end: CallOutcome) => void {
    const { summary, advisor, routes, folder } = this.#parts;
    const { credentials: { account }, digests } = request.matched;
    const key = `${request.matched.key} ${digests}`;
    const onRecorded = summary.noteAttempt(key, account);
    return (outcome) => {
      // An equal request with other headers may have been answered first.
      const first = sequence === 0 ? folder.answersTo(request.matched).at(0) : undefined;
      if ("reason" in outcome) {
        const { reason, status } = outcome;
        const text = `${titleOf(request)}: ${reason}`;
        const isAboutAccount = status >= 400 && status <= 403;
        summary.addFailure(key, { text, account: isAboutAccount ? account : null });
        advisor.onError(request, status, "", []);
        if (isAboutAccount && first !== undefined) advisor.onOtherAnswer(request, first);
      } else if (outcome.head.status === 404 && repeatedBasePath(routes, request.report.path)) {
        summary.addProblem(`not recorded: ${titleOf(request)}: the base URL is wrong`);
      } else {
        const answer = this.#masked(request, this.#answerFor(request, outcome, links));
        if (answer === null) {
          summary.addProblem(
            `not recorded: ${titleOf(request)}: its binary answer has a credential`,
          );
        } else if (first !== undefined) {
          if (!this.#isRecordedIn(first, answer)) advisor.onOtherAnswer(request, first);
          onRecorded();
        } else if (this.#write(request, sequence, answer, outcome.isDelivered)) onRecorded();
      }
    };
  }

  #isRecordedIn(file: RecordingFile, answer: RecordedAnswer): boolean {
    try {
      return haveSameContent(this.#parts.folder.read(file).response, answer);
    } catch {
      // The next request for a damaged file reports it.
      return false;
    }
  }

  /** Returns null for binary data with a secret, since a change could break its checksums. */
  #masked(request: KnownRequest, answer: RecordedAnswer): RecordedAnswer | null {
    const { written, kind } = request.matched;
    const mask = request.matched.mask.forAnswer(written.text);
    const text = textOf(answer.body);
    if (text === null && mask.hasKnownSecret(latin1(answer.body))) return null;
    let { body } = answer;
    if (text !== null) {
      if (mayHaveLinks(request, answer)) {
        for (const token of issuedTokens(text)) mask.learn(token);
      }
      const isStream = isStreamType(headerValue(answer.headers, "content-type") ?? "") ||
        kind.api.generation?.streamsByDefault;
      body = new TextEncoder().encode(isStream ? mask.applyToStream(text) : mask.apply(text));
    }
    const headers = answer.headers.map(([name, value]): Header => [name, mask.apply(value)]);
    for (const secret of mask.learned) this.issued.add(secret);
    for (const oldest of this.issued) if (this.issued.size > ISSUED_MAX) this.issued.delete(oldest);
    return { status: answer.status, headers, body };
  }

  /** Returns an answer with the headers and links of its file. */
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
  #write(
    request: KnownRequest,
    sequence: number,
    response: RecordedAnswer,
    isDelivered: boolean,
  ): boolean {
    const { folder, summary, advisor, log, budget } = this.#parts;
    const { matched } = request;
    const { status, body } = response;
    const ids = newIds(matched.written, response);
    const replaces = request.isSequenced && ids.length > 0 ? folder.replacedCount(matched) : 0;
    let text: string;
    let path: string;
    try {
      const recording = { sequence, replaces, request: matched.written, response };
      ({ path, text } = folder.write(matched, recording, Number(isDelivered)));
    } catch (error) {
      const reason = `cannot write to ${folder.path}: ${reasonOf(error)}`;
      summary.hasFailed = true;
      summary.addProblem(`not recorded: ${titleOf(request)}: ${reason}`);
      return false;
    }
    if (matched.credentials.appearIn(text)) {
      log.warn(`${path} seems to hold a credential: check it before you commit it`);
    }
    if (status >= 400 && !advisor.onError(request, status, textOf(body) ?? "", [path])) {
      log.inform(`recorded status ${status} in ${path}; delete it to try again`);
    }
    for (const hidden of folder.hiddenBy(matched)) {
      summary.addProblem(
        `not recorded: ${titleOf(request)}: ${hidden.path} may be the answer to either of two ` +
          "requests that differ only in masked text: run once more with --proxy-record",
      );
    }
    advisor.onRecorded(request, sequence, ids);
    budget.onFreed(text.length);
    summary.recordedCount++;
    return true;
  }
}
