// Requests for the proxy's benchmarks, sent by wrk.
import { runChild } from "../peers/servers/children.ts";

/** The headers that an SDK typically sends. */
export const HEADERS = {
  "content-type": "application/json",
  accept: "application/json",
  authorization: "Bearer sk-test",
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
const SUMMARY = `function done(summary, latency)
  print("summary", summary.requests, summary.duration, latency:percentile(99))
end`;

export function batchOf(count: number): object {
  const input = Array.from({ length: count }, (_, i) => `Passage ${i}`);
  return { model: "e", input, dimensions: 1536, encoding_format: "base64" };
}

export interface LoadResult {
  /** The number of complete answers. */
  readonly count: number;
  readonly throughputPerS: number;
  readonly latencyUsP99: number;
}

/** Repeats a request on each connection. */
export async function runLoad(
  folder: string,
  url: string,
  request: object,
  clients: number,
  seconds: number,
): Promise<LoadResult> {
  const body = JSON.stringify(request), script = `${folder}/request.lua`;
  const varying = body.includes(UNIQUE) ? VARYING : "";
  const headers = Object.entries(HEADERS).map(([k, v]) => `wrk.headers["${k}"] = "${v}"\n`);
  await Deno.writeTextFile(
    script,
    `wrk.method = "POST"\n${headers.join("")}wrk.body = [==[${body}]==]\n${varying}\n${SUMMARY}`,
  );
  const args = ["-t1", `-c${clients}`, `-d${seconds}s`, "--timeout", "10s", "-s", script, url];
  const report = await runChild("wrk", args, seconds + 20);
  if (/Non-2xx/.test(report)) throw new Error(`Some requests failed: ${report}`);
  const [count, durationUs, latencyUsP99] = /^summary\t(.+)$/m.exec(report)![1].split("\t").map(
    Number,
  );
  return { count, throughputPerS: count / durationUs * 1e6, latencyUsP99 };
}
