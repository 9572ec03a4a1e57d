// Errors of HTTP as RFC 9457 has them, and which status an error reply of a command has; knows no route.

const PROBLEM_TYPE = "application/problem+json";

/** What can go wrong: status and title by the last part of the problem's `type`. */
const PROBLEMS = {
  "elsewhere": [307, "Redirected to another node"],
  "bad-request": [400, "Bad request"],
  "command-error": [400, "Command failed"],
  "unauthorized": [401, "Authentication required"],
  "forbidden": [403, "Permission denied"],
  "origin-refused": [403, "Origin not allowed"],
  "host-refused": [403, "Host not allowed"],
  "protected-mode": [403, "Protected mode: only local clients are allowed"],
  "not-found": [404, "Not found"],
  "key-not-found": [404, "Key not found"],
  "method-not-allowed": [405, "Method not allowed"],
  "body-timeout": [408, "Request body timed out"],
  "wrong-type": [409, "Wrong key type"],
  "condition-failed": [412, "Precondition failed"],
  "body-too-large": [413, "Request body too large"],
  "media-type": [415, "Request body must be JSON"],
  "upgrade-required": [426, "WebSocket upgrade required"],
  "reply-too-large": [507, "Reply too large"],
  "outcome-unknown": [500, "Write outcome unknown"],
  "internal": [500, "Internal server error"],
  "unavailable": [503, "Service unavailable"],
  "out-of-memory": [507, "Out of memory"],
} as const;
export type ProblemName = keyof typeof PROBLEMS;

/** First words of error replies that are more than the client's mistake. */
const BY_CODE: Readonly<Record<string, ProblemName>> = {
  TOOLARGE: "reply-too-large",
  WRONGTYPE: "wrong-type",
  BUSYKEY: "condition-failed",
  OOM: "out-of-memory",
  NOAUTH: "unauthorized",
  NOPERM: "forbidden",
  WRONGPASS: "unauthorized",
  LOADING: "unavailable",
  MISCONF: "unavailable",
  MOVED: "elsewhere",
  CLUSTERDOWN: "unavailable",
  TRYAGAIN: "unavailable",
};

/** Of a node: where clients of RESP find what was asked for, unless that is the primary of the node's own group. */
export const OWNER_HEADER = "mayfly-owner";

const UNAUTHORIZED_HEADERS = {
  "www-authenticate": 'Basic realm="mayfly", charset="UTF-8", Bearer realm="mayfly"',
};

/** The problem as a response; `detail` says what is wrong with this request. */
export function problem(
  name: ProblemName,
  detail: string,
  headers: Readonly<Record<string, string>> = {},
): Response {
  const [status, title] = PROBLEMS[name];
  const body = { type: `urn:mayfly:problem:${name}`, title, status, detail };
  return new Response(JSON.stringify(body), {
    status,
    headers: {
      "content-type": PROBLEM_TYPE,
      // Some caches keep a 404 that does not forbid it.
      "cache-control": "no-cache",
      "x-content-type-options": "nosniff",
      ...name === "unauthorized" ? UNAUTHORIZED_HEADERS : {},
      ...headers,
    },
  });
}

/** The problem that an error reply is, its code first: `WRONGTYPE Operation against ...`. */
export function commandProblem(text: string): Response {
  const code = text.slice(0, Math.max(0, text.indexOf(" ")));
  // Only replicas say so: the primary of their group is to be asked.
  if (code === "READONLY") return problem("elsewhere", text);
  if (code === "MOVED") return problem("elsewhere", text, { [OWNER_HEADER]: text.split(" ")[2] });
  return problem(BY_CODE[code] ?? "command-error", text);
}
