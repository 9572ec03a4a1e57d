// In a cluster: sends a request for another node's keys there, by the address at which that node answers HTTP.
import { type ClusterBoard, isLeading, type MemberFacts } from "../../process/cluster_board.ts";
import type { HttpHandler } from "./http_handler.ts";
import { OWNER_HEADER, problem } from "./problem.ts";

type Handler = Pick<HttpHandler, "handle">;

const ELSEWHERE = 307;

export class OwnerRedirects implements Handler {
  readonly #inner: Handler;
  readonly #cluster: Pick<ClusterBoard, "facts">;

  constructor(inner: Handler, cluster: Pick<ClusterBoard, "facts">) {
    this.#inner = inner;
    this.#cluster = cluster;
  }

  handle(...[request, client]: Parameters<Handler["handle"]>): Response | Promise<Response> {
    const answer = this.#inner.handle(request, client);
    return answer instanceof Promise
      ? answer.then((came) => this.#aimed(request, came))
      : this.#aimed(request, answer);
  }

  #aimed({ url }: Request, answer: Response): Response {
    if (answer.status !== ELSEWHERE) return answer;
    const owner = answer.headers.get(OWNER_HEADER), http = this.#find(owner)?.http;
    if (http === undefined) {
      return problem("unavailable", `${owner ?? "the primary"} owns the key but is unreachable`);
    }
    const start = url.indexOf("://") + 3, path = url.slice(url.indexOf("/", start));
    answer.headers.set("location", `${url.slice(0, start)}${http}${path}`);
    return answer;
  }

  #find(owner: string | null): MemberFacts | undefined {
    const { facts } = this.#cluster;
    if (owner === null) return facts?.members.find(isLeading);
    const members = facts?.groups.flatMap(({ members }) => members) ?? [];
    return members.find((member) => member.address === owner && isLeading(member));
  }
}
