// Answers the proxy's requests from a folder of recordings, in place of the cache.
//
// With `--proxy-record` a request without a file goes upstream and gets one. `--proxy-rerecord` does
// the same, but uses only the files of its own run. With `--proxy-replay` the request is a miss.
// An inference request gets its first answer, unless it names state on the server or a temperature
// above 0, or that answer is from this run and was for other headers. Other equal requests get their
// answers in sequence. One worker serves all requests, so they need no shared counter.
import type { Config } from "../../config/config.ts";
import type { SummaryMessage } from "../../process/worker_messages.ts";
import { withProxyLocation } from "../admission/client_answers.ts";
import { passThrough } from "../calls/pass_through.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import { withoutGzipTime } from "../content/gzip_content.ts";
import { type ProxyAnswer, sourceOf } from "../messages/answer_source.ts";
import type { BodySource, Bytes } from "../messages/body_source.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { without } from "../messages/proxy_headers.ts";
import { BLOCK_BYTES } from "../resources/buffer_budget.ts";
import { BATCH_ANSWER_BYTES_MAX, CACHED_BYTES_MAX } from "../resources/proxy_limits.ts";
import { sentBy } from "../upstream/upstream.ts";
import {
  FILE_ORIGIN,
  type LinkOptions,
  mayHaveLinks,
  relinkedBody,
  relinkedHeaders,
} from "./answer_links.ts";
import { asksModel } from "./answer_order.ts";
import { type ClientRequest, type KnownRequest, titleOf } from "./client_request.ts";
import { RecordedCall } from "./recorded_call.ts";
import { type RecordingFile, RecordingFolder } from "./recording_folder.ts";
import { RecordingWriter } from "./recording_writer.ts";
import { type MatchedRequest, RequestMatcher, type TextMask } from "./request_matcher.ts";
import { RunAdvisor } from "./run_advisor.ts";
import { RunSummary } from "./run_summary.ts";
import { ACCOUNT_STATUSES, TransientCheck } from "./transient_answers.ts";
import { differingNames } from "./unmatched_headers.ts";
import { UploadSessions } from "./upload_sessions.ts";

export class Recorder {
  readonly uploads = new UploadSessions();
  readonly #parts: ProxyParts;
  readonly #config: Config;
  readonly #isReplay: boolean;
  readonly #matcher: RequestMatcher;
  readonly #folder: RecordingFolder;
  readonly #summary: RunSummary;
  readonly #advisor: RunAdvisor;
  readonly #writer: RecordingWriter;
  readonly #ignoredText: TextMask | null;
  /** The running calls by `callKeyOf()` their request, and then by their sequence number. */
  readonly #calls = new Map<string, Map<number, RecordedCall>>();

  constructor(parts: ProxyParts, config: Config, ignoredText: TextMask | null) {
    const { log, budget } = parts;
    const recordings = config.recordings!;
    const matcher = new RequestMatcher(config, ignoredText);
    const folder = new RecordingFolder(recordings, matcher, (text) => log.warn(text));
    const summary = new RunSummary(recordings.mode, log);
    const advisor = new RunAdvisor(folder, summary, recordings.mode === "replay");
    const routes = config.proxyRoutes;
    this.#parts = parts;
    this.#config = config;
    this.#isReplay = recordings.mode === "replay";
    this.#matcher = matcher;
    this.#folder = folder;
    this.#summary = summary;
    this.#advisor = advisor;
    this.#writer = new RecordingWriter({ log, budget, routes, matcher, folder, summary, advisor });
    this.#ignoredText = ignoredText;
  }

  /** The calls that go on without a client. */
  get unattendedCount(): number {
    return this.#calls.values().flatMap((calls) => calls.values())
      .reduce((count, call) => count + Number(!call.hasClients), 0);
  }

  get summary(): SummaryMessage {
    return this.#summary.message(this.#folder, this.#ignoredText?.unmatched ?? []);
  }

  async answer(request: ClientRequest, body: Bytes | BodySource): Promise<ProxyAnswer> {
    try {
      if ("read" in body) return await this.#answerLong(request, body);
      const timeless = withoutGzipTime(request.received.headers, body);
      const known = this.#match(request, timeless);
      const hasFiles = this.#folder.answersTo(known.matched).length > 0;
      const timed = timeless === body ? null : body;
      return await this.#answer(hasFiles ? known : await this.#asRecorded(known, timed), body);
    } catch (error) {
      throw this.#counted(error);
    }
  }

  /** Reports a request that has no upstream, and returns the error for its client. */
  unrouted(request: Pick<ClientRequest, "received" | "report">, error: ProxyError): unknown {
    const text = `${titleOf(request)}: ${error.message}`;
    if (this.#isReplay) {
      return this.#counted(new ProxyError("notRecorded", `no recording of ${text}`));
    }
    this.#summary.addProblem(`not recorded: ${text}`);
    return error;
  }

  /** Fails the run if an error is a miss. Returns the error. */
  #counted(error: unknown): unknown {
    const { isMiss, message } = ProxyError.of(error);
    if (isMiss) {
      this.#summary.hasFailed = true;
      this.#summary.addProblem(message);
    }
    return error;
  }

  /**
   * Returns the request in the first of its forms that has files. `timedBody` is for the files of
   * releases up to 0.5.0, whose digests cover the time of gzip data.
   */
  async #asRecorded(request: KnownRequest, timedBody: Bytes | null): Promise<KnownRequest> {
    const folder = this.#folder;
    const hasFiles = (matched: MatchedRequest): boolean => folder.answersTo(matched).length > 0;
    await folder.scanned;
    if (hasFiles(request.matched)) return request;
    const forms = request.matched.alternatives();
    if (timedBody !== null) forms.push(this.#match(request, timedBody).matched);
    return { ...request, matched: forms.find(hasFiles) ?? request.matched };
  }

  #match(request: ClientRequest, body: Uint8Array): KnownRequest {
    const { received, report } = request;
    const url = report.path + (/\?.*/.exec(received.url)?.[0] ?? "");
    const matched = this.#matcher.match({ ...received, url }, body, this.#writer.issued);
    const isInference = asksModel(request, report.path);
    report.model = matched.kind.model;
    const isSequenced = !isInference || matched.namesState;
    const isSampled = !isSequenced && matched.asksForSample;
    return { ...request, matched, isInference, isSequenced, isSampled };
  }

  async #answer(request: KnownRequest, body: Bytes): Promise<ProxyAnswer> {
    const { matched, report, client } = request;
    const key = callKeyOf(request);
    const folder = this.#folder;
    const inputCount = matched.kind.inputs?.length ?? 1;
    const index = isNumbered(request) ? folder.answersTo(matched).findIndex(isUnused) : 0;
    if (!folder.isCertain(matched, index)) await folder.scanned;
    for (;;) {
      if (this.#calls.has(key) && !request.isSequenced) {
        await Promise.all(this.#calls.get(key)!.values().map((call) => call.endIfHung()));
      }
      folder.claim(matched);
      const file = this.#nextFile(request);
      if (file !== undefined && !this.#needsOwnAnswer(request, file)) {
        const sizeBytes = folder.sizeBytes(file);
        if (sizeBytes !== null) return await this.#replay(request, file, sizeBytes, inputCount);
        await folder.scanned;
        continue;
      }
      if (!this.#mayCall(request)) {
        throw this.#miss(
          request,
          () => folder.explainMiss(matched) + this.#advisor.missHint(request),
        );
      }
      if (client.hasLeft) throw ProxyError.departed();
      const running = this.#sharedCall(request);
      const answer = await (running ?? this.#call(request, body)).follow(client);
      // That call may have had another API key in its query. It is still shared if its answer is being recorded.
      const hasEnded = running?.isSettled;
      if (hasEnded && ACCOUNT_STATUSES.includes(answer.status) && "close" in answer.body) {
        answer.body.close();
        continue;
      }
      if (answer.status < 400) this.#advisor.onAnswer(request);
      const isCollapsed = running !== undefined;
      report.settle({
        kind: "forwarded",
        cause: "miss",
        isCollapsed,
        storing: "unknown",
        inputCount,
      });
      return this.#forClient(request, answer);
    }
  }

  #nextFile(request: KnownRequest): RecordingFile | undefined {
    const files = this.#folder.answersTo(request.matched);
    if (!isNumbered(request)) return files.at(0);
    const unused = files.find((file) => isUnused(file) && !this.#needsOwnAnswer(request, file));
    if (request.isSequenced) return unused ?? (this.#isReplay ? files.at(-1) : undefined);
    if (this.#mayCall(request)) return unused;
    // The samples are repeated in turn.
    return files.find(({ useCount }) => useCount === files.at(-1)!.useCount);
  }

  /** Returns the running call whose answer a request may get. */
  #sharedCall(request: KnownRequest): RecordedCall | undefined {
    const calls = this.#calls.get(callKeyOf(request));
    if (!request.isSampled) return calls?.get(0);
    return calls?.values().find((call) => call.awaitsRetry(request.matched.unmatchedHeaders));
  }

  /** Answers a request whose body could not be read whole. */
  async #answerLong(request: ClientRequest, body: BodySource): Promise<ProxyAnswer> {
    const { upstream } = this.#parts;
    const { target, charge, client, report } = request;
    const limitMib = CACHED_BYTES_MAX / 2 ** 20;
    const reason = `the request exceeds ${limitMib} MiB or the proxy's free buffers`;
    if (!this.#mayCall(request)) {
      // Most clients read no answer before they have sent everything.
      while (await body.read() !== null);
      body.close();
      throw this.#miss(request, () => reason);
    }
    this.#summary.addProblem(`not recorded: ${titleOf(request)}: ${reason}`);
    report.settle({ kind: "bypass", cause: "size", reason: "size" });
    const answer = await passThrough(upstream, sentBy(client, target, true), body, charge, client);
    return this.#forClient(request, answer);
  }

  #needsOwnAnswer(request: KnownRequest, { unmatchedHeaders }: RecordingFile): boolean {
    return unmatchedHeaders !== null && this.#mayCall(request) &&
      differingNames(unmatchedHeaders, request.matched.unmatchedHeaders).length > 0;
  }

  #mayCall({ directives }: ClientRequest): boolean {
    return !this.#isReplay && !directives.onlyIfCached;
  }

  #miss(request: ClientRequest, explain: () => string): ProxyError {
    const missing = `no recording of ${titleOf(request)}`;
    return this.#isReplay
      ? new ProxyError("notRecorded", `${missing}: ${explain()}`)
      : new ProxyError("notCached", `${missing}, which has Cache-Control: only-if-cached`);
  }

  async #replay(
    request: KnownRequest,
    file: RecordingFile,
    sizeBytes: number,
    inputCount: number,
  ): Promise<ProxyAnswer> {
    const { budget } = this.#parts;
    const { charge, report, target } = request;
    const wasUsed = !isUnused(file);
    const reservedBytes = Math.min(sizeBytes, budget.bytesMax);
    file.useCount++;
    if (budget.isContended) await budget.output.inTurn(sizeBytes, () => {});
    while (sizeBytes > BLOCK_BYTES && !await charge.reserve(reservedBytes, true)) {
      if (!request.client.hasLeft) continue;
      file.useCount--;
      throw ProxyError.departed();
    }
    const answer = this.#folder.read(file).response;
    budget.onFreed(sizeBytes);
    this.#summary.replayedCount++;
    report.settle({ kind: "hit", key: encodeURIComponent(file.name), inputCount });
    this.#advisor.onAnswer(request);
    this.#advisor.onReplay(request, file, answer, wasUsed);
    const { status } = answer;
    const links = this.#linksFor(request);
    const headers = relinkedHeaders(answer, links);
    this.uploads.add(headers);
    if (target.method === "HEAD") return { status, headers, body: sourceOf([]) };
    const body = mayHaveLinks(request, answer) ? relinkedBody(answer.body, links) : answer.body;
    return {
      status,
      headers: without(headers, "content-length", "transfer-encoding"),
      body: [body],
    };
  }

  #call(request: KnownRequest, body: Bytes): RecordedCall {
    const { matched, target, isInference, isSequenced } = request;
    const { kind } = matched;
    const key = callKeyOf(request);
    const calls = this.#calls.getOrInsert(key, new Map());
    // A file without a number is the first of its sequence.
    const taken = this.#folder.answersTo(matched).map(({ sequence }) => Math.max(1, sequence));
    const highest = [...taken, ...calls.keys()].reduce((a, b) => Math.max(a, b), 0);
    const sequence = isNumbered(request) ? highest + 1 : 0;
    const isUnrepeatable = isSequenced ? target.method !== "GET" : kind.bypass === "stateful";
    const links = this.#linksFor(request);
    const usesOwnId = () => this.#advisor.usesOwnId(request);
    const finish = this.#writer.begin(request, sequence, links);
    const call = new RecordedCall(this.#parts, {
      request: sentBy(request.client, target, isUnrepeatable),
      body,
      answerBytesMax: kind.api.list ? BATCH_ANSWER_BYTES_MAX : CACHED_BYTES_MAX,
      isSequenced,
      unmatchedHeaders: matched.unmatchedHeaders,
      checkFor: (head) =>
        new TransientCheck({ api: kind.api, isInference, isSequenced, usesOwnId }, head),
      rewriterFor: (head) =>
        mayHaveLinks(request, head) ? (answer) => relinkedBody(answer, links) : null,
      settle: (outcome) => {
        calls.delete(sequence);
        if (calls.size === 0) this.#calls.delete(key);
        finish(outcome);
      },
    });
    calls.set(sequence, call);
    this.#parts.statistics.add(kind.model, "calls");
    request.report.noteCall();
    return call;
  }

  /** Returns how the URLs in an answer lead this request's client back to the proxy. */
  #linksFor(request: ClientRequest): LinkOptions {
    const clientOrigin = URL.parse(request.received.url)?.origin ?? FILE_ORIGIN;
    return {
      routes: this.#config.proxyRoutes,
      path: request.report.path,
      clientOrigin,
      urlOf: (path) => clientOrigin + path,
      onForeign: (name, origin) =>
        this.#summary.addWarning(
          `the answer to ${titleOf(request)} has a URL in ${name} that leads to ${origin}, past ` +
            "the proxy: a client that follows it is neither recorded nor replayed",
          `${name} ${origin}`,
        ),
    };
  }

  #forClient(request: ClientRequest, answer: ProxyAnswer): ProxyAnswer {
    const adapted = withProxyLocation(answer, this.#config.proxyRoutes, request.report.path);
    const headers = relinkedHeaders(adapted, this.#linksFor(request));
    this.uploads.add(headers);
    return { ...adapted, headers };
  }
}

/** Equal requests share the numbers of a sequence, but a call only if all their headers are equal. */
function callKeyOf(request: KnownRequest): string {
  const { matched } = request;
  const key = `${matched.key} ${matched.digests}`;
  return isNumbered(request) ? key : `${key} ${matched.unmatchedHeaders}`;
}

/** Whether each of several equal requests has a file of its own. */
function isNumbered({ isSequenced, isSampled }: KnownRequest): boolean {
  return isSequenced || isSampled;
}

function isUnused({ useCount }: RecordingFile): boolean {
  return useCount === 0;
}
