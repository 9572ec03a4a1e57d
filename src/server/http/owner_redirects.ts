// Redirects a request for another cluster node's key to that node's HTTP address.
import { isLeading, type SharedClusterState } from "../../process/shared_cluster_state.ts";
import { OWNER_HEADER, problem } from "./problem.ts";

/** Adds the Location header to a redirect, and returns other responses unchanged. */
export function withOwnerLocation(
  response: Response,
  url: string,
  cluster: Pick<SharedClusterState, "facts">,
): Response {
  if (response.status !== 307) return response;
  const owner = response.headers.get(OWNER_HEADER), { facts } = cluster;
  const candidates = owner === null
    ? facts?.members
    : facts?.groups.flatMap(({ members }) => members).filter(({ address }) => address === owner);
  const primary = candidates?.find(isLeading);
  // A request keeps its scheme.
  const http = url.startsWith("https:") ? primary?.ports.https : primary?.http;
  if (http === undefined) {
    return problem("unavailable", `${owner ?? "the primary"} owns the key but is unreachable`);
  }
  const start = url.indexOf("://") + 3, path = url.slice(url.indexOf("/", start));
  response.headers.set("location", `${url.slice(0, start)}${http}${path}`);
  return response;
}
