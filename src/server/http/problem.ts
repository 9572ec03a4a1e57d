// HTTP errors as problem details (RFC 9457), and the status of each command error.
import { UNBLOCKED_BY_ROLE } from "../../protocol/error_replies.ts";

const PROBLEM_TYPE = "application/problem+json";

/** Status and title, by the last part of the problem's `type`. */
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
  "table-not-found": [404, "Table or version not found"],
  "method-not-allowed": [405, "Method not allowed"],
  "body-timeout": [408, "Request body timed out"],
  "wrong-type": [409, "Wrong key type"],
  "condition-failed": [412, "Precondition failed"],
  "body-too-large": [413, "Request body too large"],
  "media-type": [415, "Request body must be JSON"],
  "upgrade-required": [426, "WebSocket upgrade required"],
  "reply-too-large": [507, "Reply too large"],
  "outcome-unknown": [500, "Write outcome unknown"],
  "table-damaged": [500, "Table damaged"],
  "internal": [500, "Internal server error"],
  "unavailable": [503, "Service unavailable"],
  "out-of-memory": [507, "Out of memory"],
} as const;
export type ProblemName = keyof typeof PROBLEMS;

/** The error codes that have a more specific status than 400. */
const PROBLEM_BY_ERROR_CODE: Readonly<Record<string, ProblemName>> = {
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

/**
 * The header of a redirect that holds the RESP address of the node that owns the key. It is absent
 * if the owner is the primary of this node's group.
 */
export const OWNER_HEADER = "mayfly-owner";

const UNAUTHORIZED_HEADERS = {
  "www-authenticate": 'Basic realm="mayfly", charset="UTF-8", Bearer realm="mayfly"',
};

/** Returns an error response. `detail` says what is wrong with this request. */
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
      // Some caches store a 404 unless that is forbidden.
      "cache-control": "no-cache",
      "x-content-type-options": "nosniff",
      ...name === "unauthorized" ? UNAUTHORIZED_HEADERS : {},
      ...headers,
    },
  });
}

/** Converts an error reply, such as `WRONGTYPE Operation against ...`, to an error response. */
export function commandProblem(text: string): Response {
  const code = text.slice(0, Math.max(0, text.indexOf(" ")));
  // Only a replica replies this, and its primary can take the request.
  if (code === "READONLY") return problem("elsewhere", text);
  if (code === "MOVED") return problem("elsewhere", text, { [OWNER_HEADER]: text.split(" ")[2] });
  // The client can retry, and is then redirected to the new primary.
  if (text === UNBLOCKED_BY_ROLE) return problem("unavailable", text);
  return problem(PROBLEM_BY_ERROR_CODE[code] ?? "command-error", text);
}

/**
 * Explains why a body was not read. The connection closes, because the rest of the body is not
 * consumed.
 */
export function bodyProblem(name: ProblemName, bytesMax: number): Response {
  const headers = { connection: "close" };
  if (name === "unavailable") {
    const detail = "too much memory is held by the bodies of pending requests";
    return problem(name, detail, { ...headers, "retry-after": "1" });
  }
  const isLong = name === "body-too-large";
  return problem(
    name,
    isLong ? `the maximum size is ${bytesMax} bytes` : "the body was incomplete",
    headers,
  );
}
