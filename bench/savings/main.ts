// `deno task bench:savings`: how much of an embedding model's work each cache saves on a trace.
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { findProgram } from "../../tests/support/needs.ts";
import { freePort } from "../../tests/support/servers/free_port.ts";
import { upTo } from "../demo/integer_option.ts";
import { startTrainedModel } from "../demo/trained_process.ts";
import { DIRECT, LITELLM, mayfly } from "./caches.ts";
import { CountingRelay } from "./counting_relay.ts";
import { queryTrace } from "./query_trace.ts";
import { type Costs, embed, needsSimulatedClock, replay } from "./replay.ts";
import { revisionTrace, type TracedRequest } from "./trace.ts";

interface Options {
  readonly repo?: string;
  readonly files: string[];
  readonly from?: number;
  readonly weeks: number;
  readonly queries?: string;
  readonly column: string;
  readonly url?: URL;
  readonly model: string;
  readonly pid?: number;
  readonly dtype: string;
  readonly auditShare?: string;
  readonly litellm: boolean;
  readonly yes?: true;
}

const LOCAL_HOST = /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/;
const SHOWN_CHARS_MAX = 200;
/** The direct run comes first, and so pays for the model's warm-up. */
const RELIABLE_CPU_S_MIN = 10;
const COLUMNS = [
  "",
  "inputs computed",
  "model's CPU",
  "cache's CPU",
  "CPU saved",
  "largest distance",
];

const options = new Command("deno task bench:savings")
  .option("--repo <folder>", "embed the paragraphs of this git repository once a week", parsePath)
  .option("--files <pathspec...>", "its files", ["*.md", "*.rst", "*.txt"])
  .option("--weeks <n>", "the number of weeks", upTo(5200), 52)
  .option("--from <date>", "the first week's day (default: so that the last has HEAD)", parseDate)
  .addOption(
    new Option("--queries <file>", "embed each query of a log: .csv, .tsv, .json, .jsonl or lines")
      .argParser(parsePath).conflicts(["repo", "files", "weeks", "from"]),
  )
  .addOption(
    new Option("--column <name>", "the name or number of the queries' column").default("query")
      .conflicts("repo"),
  )
  .option(
    "--url <base>",
    "an OpenAI-compatible server, whose key is in EMBEDDING_API_KEY (default: start MiniLM)",
    parseEndpoint,
  )
  .option("--model <name>", "the model to ask for", "embed")
  .option("--pid <n>", "that server's process, to measure its CPU on Linux", upTo(2 ** 31))
  .addOption(
    new Option("--dtype <type>", "MiniLM's weights").choices(["fp32", "int8"]).default("fp32")
      .conflicts("url"),
  )
  .option("--audit-share <percent>", "mayfly's --proxy-audit-share")
  .option("--no-litellm", "leave out LiteLLM, even if it is on PATH")
  .option("--yes", "do not ask before sending to a server that is not local")
  .parse(Deno.args, { from: "user" })
  .opts<Options>();

await compare().catch((error) => {
  console.error(error.message);
  Deno.exit(1);
});

async function compare(): Promise<void> {
  const { url, model, pid } = options;
  if (pid !== undefined && !existsSync(`/proc/${pid}`)) {
    throw new Error(`Cannot find the process ${pid}.`);
  }
  const trace = readTrace();
  const inputs = trace.flatMap((request) => request.inputs);
  if (inputs.length === 0) {
    throw new Error("The trace has no text. Check --files, --from or --queries.");
  }
  const caches = [
    DIRECT,
    mayfly(options.auditShare),
    ...options.litellm && findProgram("litellm") ? LITELLM : [],
  ];
  console.log(
    `${count(trace.length)} requests with ${count(inputs.length)} inputs, ${
      count(new Set(inputs).size)
    } of them distinct.`,
  );
  if (options.queries !== undefined) describeQueries(trace[0].atMs, inputs);
  console.log(
    `The caches run on ${needsSimulatedClock(trace) ? "a simulated" : "the real"} clock.`,
  );
  if (url !== undefined && !LOCAL_HOST.test(url.hostname)) {
    console.log(
      `${url.host} is not local. It would get all of them, and then each cache's misses: up to about ${
        count(caches.length * inputs.length)
      } inputs.`,
    );
    if (!options.yes && !confirm("Send them?")) {
      throw new Error("Nothing was sent. --yes skips the question.");
    }
  }
  await using trained = url === undefined
    ? await startTrainedModel(freePort(), "--dtype", options.dtype)
    : null;
  await using relay = new CountingRelay(
    url ?? parseEndpoint(trained!.url),
    Deno.env.get("EMBEDDING_API_KEY") ?? "unused",
  );
  const workload = { trace, relay, model, modelPid: trained?.pid ?? pid, references: new Map() };
  // Loading the model would otherwise count as a cost of the direct connection.
  await embed(relay.url, workload, trace[0].inputs);
  console.log(`\n| ${COLUMNS.join(" | ")} |\n${"|---".repeat(COLUMNS.length)}|`);
  let direct: Costs | undefined;
  for (const cache of caches) {
    const costs = await replay(cache, workload);
    direct ??= costs;
    console.log(`| ${[cache.name, ...cellsOf(costs, direct)].join(" | ")} |`);
  }
  if (direct!.modelCpuS < RELIABLE_CPU_S_MIN) {
    console.error(
      `Warning: warm-up distorts the CPU times of so short a trace. Use one that takes the model at least ${RELIABLE_CPU_S_MIN} s.`,
    );
  }
}

function readTrace(): TracedRequest[] {
  const { repo, files, from, weeks, queries } = options;
  if (queries !== undefined) {
    const warn = (text: string): void => console.error(`Warning: ${text}`);
    return queryTrace(queries, options.column, warn);
  }
  if (repo !== undefined) return revisionTrace(repo, files, from, weeks);
  throw new Error("Name a trace with --repo or --queries. --help lists all flags.");
}

/** Lets the user see whether the log was understood. */
function describeQueries(firstAtMs: number, queries: readonly string[]): void {
  const time = firstAtMs === 0 ? "without a time" : `at ${new Date(firstAtMs).toUTCString()}`;
  const cut = queries[0].length > SHOWN_CHARS_MAX ? "…" : "";
  console.log(
    `The first query is ${JSON.stringify(queries[0].slice(0, SHOWN_CHARS_MAX) + cut)}, ${time}.`,
  );
}

function cellsOf(
  { inputCount, modelCpuS, cacheCpuS, distanceMax }: Costs,
  direct: Costs,
): string[] {
  const figure = (value: number, unit: string): string =>
    Number.isFinite(value) ? `${value.toFixed(1)} ${unit}` : "unknown";
  const saved = 1 - (modelCpuS + cacheCpuS) / direct.modelCpuS;
  return [
    count(inputCount),
    figure(modelCpuS, "s"),
    figure(cacheCpuS, "s"),
    figure(100 * saved, "%"),
    figure(100 * distanceMax, "%"),
  ];
}

function count(number: number): string {
  return number.toLocaleString("en-US");
}

/** `deno task` runs in the project's root, and passes the user's folder in INIT_CWD. */
function parsePath(text: string): string {
  const path = resolve(Deno.env.get("INIT_CWD") ?? ".", text);
  if (existsSync(path)) return path;
  throw new InvalidArgumentError("It does not exist.");
}

function parseDate(text: string): number {
  const atMs = Date.parse(text);
  if (/^\d{4}-\d\d-\d\d/.test(text) && atMs > 0) return atMs;
  throw new InvalidArgumentError("Expected a date such as 2022-01-03.");
}

function parseEndpoint(text: string): URL {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new InvalidArgumentError("Expected a base URL such as http://127.0.0.1:8000/v1.");
  }
  url.pathname = url.pathname.replace(/(?:\/embeddings)?\/?$/, "/embeddings");
  return url;
}
