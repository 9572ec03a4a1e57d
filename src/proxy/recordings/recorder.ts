// Answers the proxy's requests from a folder of recordings, in place of the cache.
//
// With `--proxy-record` a request without a file goes upstream and gets one. With `--proxy-replay`
// it is a miss. An inference request always gets its first answer, while other equal requests get
// their answers in sequence. One worker serves all requests, so they need no shared counter.
import type { Config } from "../../config/config.ts";
import { reasonOf } from "../../runtime/file_errors.ts";
import type { SummaryMessage } from "../../process/worker_messages.ts";
import type { ProxyRequest } from "../../telemetry/proxy_requests.ts";
import { sourceOf } from "../answer_source.ts";
import { isInference } from "../apis/endpoints.ts";
import type { BodySource, Bytes } from "../body_source.ts";
import { BLOCK_BYTES, type Charge } from "../buffer_budget.ts";
import { passThrough } from "../calls/pass_through.ts";
import { repeatedBasePath, withProxyLocation } from "../client_answers.ts";
import type { Presence } from "../departures.ts";
import { ProxyError } from "../proxy_error.ts";
import { withCacheStatus, without } from "../proxy_headers.ts";
import { BATCH_ANSWER_BYTES_MAX, CACHED_BYTES_MAX } from "../proxy_limits.ts";
import type { ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import type { RoutedRequest } from "../request_router.ts";
import { type CallOutcome, RecordedCall } from "./recorded_call.ts";
import { formatRecording } from "./recording_file.ts";
import { type RecordingFile, RecordingFolder } from "./recording_folder.ts";
import { type MatchedRequest, RequestMatcher } from "./request_matcher.ts";
import { RunSummary } from "./run_summary.ts";
import { ACCOUNT_STATUSES, transientFailure } from "./transient_answers.ts";

export interface ClientRequest extends RoutedRequest {
  readonly client: Presence;
  readonly charge: Charge;
  readonly report: ProxyRequest;
}

/** The inference routes that `--proxy-other-paths no` does not admit. */
const FURTHER_INFERENCE = /(?:\/responses\/compact|\/interactions|:(?:raw|streamRaw)Predict)$/;
const PATH_LENGTH_MAX = 200;

export class Recorder {
  readonly #parts: ProxyParts;
  readonly #config: Config;
  readonly #isReplay: boolean;
  readonly #matcher: RequestMatcher;
  readonly #folder: RecordingFolder;
  readonly #summary: RunSummary;
  /** The running calls by the key of their request, and then by their sequence number. */
  readonly #calls = new Map<string, Map<number, RecordedCall>>();

  constructor(parts: ProxyParts, config: Config) {
    const warn = (text: string) => parts.log.warn(text);
    this.#parts = parts;
    this.#config = config;
    this.#isReplay = config.recordings!.mode === "replay";
    this.#matcher = new RequestMatcher(config);
    this.#folder = new RecordingFolder(config.recordings!.dir, this.#matcher, warn);
    this.#summary = new RunSummary(this.#isReplay, warn);
  }

  /** The calls that go on without a client. */
  get unattendedCount(): number {
    return this.#calls.values().flatMap((calls) => calls.values())
      .reduce((count, call) => count + Number(!call.hasClients), 0);
  }

  get summary(): SummaryMessage {
    return this.#summary.message(this.#folder.files);
  }

  async answer(request: ClientRequest, body: Bytes | BodySource): Promise<ProxyAnswer> {
    try {
      return await ("read" in body ? this.#answerLong(request, body) : this.#answer(request, body));
    } catch (error) {
      const { kind, message } = ProxyError.of(error);
      if (kind === "notRecorded" || kind === "damagedRecording") {
        this.#summary.hasFailed = true;
        this.#summary.addProblem(message);
      }
      throw error;
    }
  }

  async #answer(request: ClientRequest, body: Bytes): Promise<ProxyAnswer> {
    const { received, report, client } = request, folder = this.#folder;
    const url = report.path + (/\?.*/.exec(received.url)?.[0] ?? "");
    const matched = this.#matcher.match({ ...received, url }, body), { key } = matched;
    const inSequence = isSequenced(request);
    const inputCount = matched.kind.inputs?.length ?? 1;
    report.model = matched.kind.model;
    const index = inSequence ? folder.filesOf(key).findIndex(({ isUsed }) => !isUsed) : 0;
    if (!folder.isCertain(key, index)) await folder.scanned;
    for (;;) {
      if (this.#calls.has(key)) await this.#calls.get(key)!.get(0)?.endIfHung();
      const files = folder.filesOf(key), last = this.#isReplay ? files.at(-1) : undefined;
      const file = inSequence ? files.find(({ isUsed }) => !isUsed) ?? last : files.at(0);
      if (file !== undefined) {
        const sizeBytes = folder.sizeBytes(file);
        if (sizeBytes !== null) return await this.#replay(request, file, sizeBytes, inputCount);
        await folder.scanned;
        continue;
      }
      if (!this.#mayCall(request)) throw this.#miss(request, () => folder.explainMiss(matched));
      if (client.hasLeft) throw ProxyError.departed();
      const running = this.#calls.get(key)?.get(0);
      const answer = await (running ?? this.#call(request, matched, body)).follow(client);
      // That call may have had another API key.
      if (running && ACCOUNT_STATUSES.includes(answer.status) && "close" in answer.body) {
        answer.body.close();
        continue;
      }
      this.#parts.statistics.answered(report, running ? "collapsed" : "miss", "", inputCount);
      return this.#forClient(request, answer, running ? "fwd=miss; collapsed" : "fwd=miss");
    }
  }

  /** Answers a request whose body could not be read whole. */
  async #answerLong(request: ClientRequest, body: BodySource): Promise<ProxyAnswer> {
    const { upstream, statistics } = this.#parts, { target, charge, client, report } = request;
    const reason = `the request exceeds ${
      CACHED_BYTES_MAX / 2 ** 20
    } MiB or the proxy's free buffers`;
    if (!this.#mayCall(request)) {
      // Most clients read no answer before they have sent everything.
      while (await body.read() !== null);
      body.close();
      throw this.#miss(request, () => reason);
    }
    this.#skip(request, reason);
    statistics.bypassed(report, "size");
    const answer = await passThrough(upstream, target, body, charge, client);
    return this.#forClient(request, answer, "fwd=bypass; detail=size");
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
    request: ClientRequest,
    file: RecordingFile,
    sizeBytes: number,
    inputCount: number,
  ): Promise<ProxyAnswer> {
    const { budget, statistics } = this.#parts, { charge, report, target } = request;
    const wasUsed = file.isUsed, reservedBytes = Math.min(sizeBytes, budget.bytesMax);
    file.isUsed = true;
    // Slow clients are cut after 30 s, so the turn comes.
    while (sizeBytes > BLOCK_BYTES && !await charge.reserve(reservedBytes, true)) {
      if (!request.client.hasLeft) continue;
      file.isUsed = wasUsed;
      throw ProxyError.departed();
    }
    const { status, headers, body } = this.#folder.read(file).response;
    budget.onFreed(sizeBytes);
    this.#summary.replayedCount++;
    statistics.answered(report, "hit", "", inputCount);
    const all = withCacheStatus(headers, "hit", encodeURIComponent(file.name));
    return target.method === "HEAD"
      ? { status, headers: all, body: sourceOf([]) }
      : { status, headers: without(all, "content-length", "transfer-encoding"), body: [body] };
  }

  #call(request: ClientRequest, matched: MatchedRequest, body: Bytes): RecordedCall {
    const { key, kind } = matched, { target } = request, inSequence = isSequenced(request);
    const calls = this.#calls.getOrInsert(key, new Map());
    const taken = [...this.#folder.filesOf(key).map((file) => file.sequence), ...calls.keys()];
    const sequence = inSequence ? taken.reduce((a, b) => Math.max(a, b), 0) + 1 : 0;
    const isUnrepeatable = inSequence ? target.method !== "GET" : kind.bypass === "stateful";
    const call = new RecordedCall(this.#parts, {
      request: { ...target, isUnrepeatable },
      body,
      answerBytesMax: kind.api.list ? BATCH_ANSWER_BYTES_MAX : CACHED_BYTES_MAX,
      isSequenced: inSequence,
      settle: (outcome) => {
        calls.delete(sequence);
        if (calls.size === 0) this.#calls.delete(key);
        const obstacle = this.#save(request, matched, sequence, outcome);
        if (obstacle !== null) this.#skip(request, obstacle);
      },
    });
    calls.set(sequence, call);
    this.#parts.statistics.add(kind.model, "calls");
    return call;
  }

  /** Writes a recording. Returns why it has not, or null. */
  #save(
    request: ClientRequest,
    matched: MatchedRequest,
    sequence: number,
    outcome: CallOutcome,
  ): string | null {
    if (typeof outcome === "string") return outcome;
    const { head, body } = outcome, { status } = head, { log, budget } = this.#parts;
    const { proxyRoutes } = this.#config, { path } = request.report;
    const failure = transientFailure(matched.kind.api, head, body);
    if (failure !== null) return failure;
    if (status === 404 && repeatedBasePath(proxyRoutes, path)) return "the base URL is wrong";
    const { headers } = withProxyLocation({ ...head, body: [] }, proxyRoutes, path);
    const response = { status, headers: this.#matcher.answerHeaders(matched, headers), body };
    try {
      const text = formatRecording({ sequence, request: matched.written, response });
      const file = this.#folder.write(matched, sequence, text);
      if (matched.credentials.appearIn(text)) {
        log.warn(`${file} seems to hold a credential: check it before you commit it`);
      }
      if (status >= 400) log.inform(`recorded status ${status} in ${file}; delete it to try again`);
      budget.onFreed(text.length);
      this.#summary.recordedCount++;
      return null;
    } catch (error) {
      this.#summary.hasFailed = true;
      return `cannot write to ${this.#folder.path}: ${reasonOf(error)}`;
    }
  }

  #skip(request: ClientRequest, reason: string): void {
    this.#summary.addProblem(`not recorded: ${titleOf(request)}: ${reason}`);
  }

  #forClient({ report }: ClientRequest, answer: ProxyAnswer, status: string): ProxyAnswer {
    const adapted = withProxyLocation(answer, this.#config.proxyRoutes, report.path);
    return { ...adapted, headers: withCacheStatus(adapted.headers, status) };
  }
}

function titleOf({ target, report }: ClientRequest): string {
  return `${target.method} ${report.path}`.slice(0, PATH_LENGTH_MAX);
}

function isSequenced({ target: { method, url }, base, endpoints, report }: ClientRequest): boolean {
  if (method !== "POST" || endpoints[0]?.api.isLive) return true;
  return !isInference(method, url, base, endpoints.length > 0) &&
    !FURTHER_INFERENCE.test(report.path);
}
