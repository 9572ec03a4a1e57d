// Fetches a server's list of models, with the headers of a client if the server refuses it otherwise.
//
// Those headers stay in this object, and go only to this server.
import { shownUrl } from "../../config/proxy_settings.ts";
import type { Header } from "../messages/proxy_headers.ts";
import { type Polled, pollJson } from "./json_poll.ts";
import type { ModelList } from "./model_lists.ts";
import { type PollOutcome, WAIT_MS_MAX } from "./poll_rule.ts";
import { mayIdentify } from "./scopes.ts";
import type { VersionParts } from "./version_parts.ts";

export type ListParts = Pick<VersionParts, "upstream" | "sweep" | "log">;
type NoList = Exclude<PollOutcome, "listed" | "overtaken">;

/** The most clients whose headers cause a poll between two sweeps. */
const TRIES_MAX = 64;

export class ListReader {
  /** The headers of the latest client. */
  offered: readonly Header[] = [];
  readonly #parts: ListParts;
  readonly #list: ModelList;
  readonly #url: string;
  readonly #shownUrl: string;
  /** The headers of the last successful poll. */
  #accepted: readonly Header[] = [];
  /** The headers that have had their try since the last sweep. Null unless polls are refused. */
  #tried: Set<string> | null = null;

  /** `root` is the server's URL. */
  constructor(parts: ListParts, list: ModelList, root: string) {
    this.#parts = parts;
    this.#list = list;
    this.#url = root + list.path;
    this.#shownUrl = shownUrl(root) + list.path;
  }

  /** Returns true if polls are refused, and the offered headers get a try. */
  takeTry(): boolean {
    const tried = this.#tried;
    if (tried === null || tried.size >= TRIES_MAX) return false;
    const { size } = tried;
    return tried.add(`${this.offered}`).size > size;
  }

  sweep(): void {
    this.#tried?.clear();
  }

  /** Returns the versions by model, or why there are none. After a refusal, it uses `client`. */
  async read(
    client: readonly Header[],
    timeoutMs: number,
  ): Promise<ReadonlyMap<string, string> | NoList> {
    const offered = client.filter((it) => mayIdentify(it) && !it[0].startsWith("content-"));
    let headers = this.#accepted;
    let answer = await this.#ask(headers, timeoutMs);
    if (outcomeOf(answer.status) === "refused" && `${offered}` !== `${headers}`) {
      headers = offered;
      answer = await this.#ask(headers, timeoutMs);
    }
    const { status, value } = answer;
    const versions = status === 200 ? this.#list.versionsIn(value) : null;
    const result = versions ?? outcomeOf(status);
    this.#tried = result === "refused" ? this.#tried ?? new Set() : null;
    if (versions !== null) this.#accepted = headers;
    if (result === "foreign") this.#warn("has no root from vLLM");
    if (result === "refused" || result === "missing") {
      this.#warn(`has no list (status ${status})`);
    }
    return result;
  }

  async #ask(headers: readonly Header[], timeoutMs: number): Promise<Polled> {
    const { sweep } = this.#parts;
    const startedAtMs = sweep.nowMs();
    const answer = await pollJson(this.#parts, this.#url, headers, timeoutMs);
    if (sweep.nowMs() - startedAtMs > WAIT_MS_MAX) {
      this.#parts.log.warnOnce(
        `the proxy notices changed models late while ${this.#shownUrl} takes more than ${WAIT_MS_MAX} ms`,
      );
    }
    return answer;
  }

  #warn(cause: string): void {
    this.#parts.log.warnOnce(`the proxy cannot notice changed models: ${this.#shownUrl} ${cause}`);
  }
}

/** Returns the outcome of an answer that has no list. */
function outcomeOf(status: number): NoList {
  if (status === 0 || status === 408 || status === 429 || status >= 500) return "failed";
  return status >= 300 && status <= 403 ? "refused" : "missing";
}
