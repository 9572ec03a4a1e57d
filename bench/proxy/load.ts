// Requests for the proxy's benchmarks, sent by wrk.
import { runChild } from "../peers/servers/children.ts";

/** The headers that an SDK typically sends. */
const HEADERS = {
  "content-type": "application/json",
  accept: "application/json",
  authorization: "Bearer fake",
  "user-agent": "OpenAI/Python",
  "x-stainless-retry-count": "0",
};
/** wrk replaces this with another text in each request. */
export const UNIQUE = "UNIQUE";
const VARYING = `local count, run = 0, os.time()
function request()
  count = count + 1
  return wrk.format(nil, nil, nil, (wrk.body:gsub("${UNIQUE}", run .. "-" .. count)))
end`;

export function batchOf(count: number): object {
  const input = Array.from({ length: count }, (_, i) => `Passage ${i}`);
  return { model: "e", input, dimensions: 1536, encoding_format: "base64" };
}

/** Repeats a request on each connection. Returns the number of complete answers. */
export async function runLoad(
  folder: string,
  url: string,
  request: object,
  clients: number,
  seconds: number,
): Promise<number> {
  const body = JSON.stringify(request), script = `${folder}/request.lua`;
  const varying = body.includes(UNIQUE) ? VARYING : "";
  const headers = Object.entries(HEADERS).map(([k, v]) => `wrk.headers["${k}"] = "${v}"\n`);
  await Deno.writeTextFile(
    script,
    `wrk.method = "POST"\n${headers.join("")}wrk.body = [==[${body}]==]\n${varying}`,
  );
  const args = ["-t1", `-c${clients}`, `-d${seconds}s`, "--timeout", "10s", "-s", script, url];
  const report = await runChild("wrk", args, seconds + 20);
  if (/Non-2xx/.test(report)) throw new Error(`Some requests failed: ${report}`);
  return Number(/(\d+) requests in/.exec(report)![1]);
}
