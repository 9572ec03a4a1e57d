// The ways to reach the model that are compared.
import { setTimeout as sleep } from "node:timers/promises";
import { REVALIDATE_MS, VECTOR_TTL_MS } from "../../src/config/proxy_settings.ts";
import { ProxyClient, proxyFlags } from "../../tests/support/proxy/proxy_client.ts";
import { freePort, startServer } from "../../tests/support/servers/server.ts";
import type { ServerClock } from "../../tests/support/servers/server_clock.ts";
import { ROOT } from "../../tools/build/runtime_flags.ts";
import { checkoutEntry } from "../../tools/build/server_entry.ts";
import type { CountingRelay } from "./counting_relay.ts";

export interface CacheSetup {
  readonly relay: CountingRelay;
  readonly model: string;
  /** Undefined for the real clock. */
  readonly clock: ServerClock | undefined;
  /** An empty folder. */
  readonly folder: string;
  /** Takes what has to be stopped after the run. */
  readonly stack: AsyncDisposableStack;
}

export interface Cache {
  readonly name: string;
  /** `port` is for RESP, if the cache takes snapshots. */
  start(
    setup: CacheSetup,
  ): Promise<{ readonly url: string; readonly pid?: number; readonly port?: number }>;
}

const LITELLM_TTL_DAYS = 30;
/** Below this age, no cache expires or checks an entry. */
export const FRESH_MS: number = Math.min(
  REVALIDATE_MS,
  VECTOR_TTL_MS,
  LITELLM_TTL_DAYS * 86_400_000,
);
const LITELLM_START_MS_MAX = 300_000;
/** The lists that LiteLLM would otherwise download. */
const LITELLM_LISTS = [
  "MODEL_COST_MAP",
  "ANTHROPIC_BETA_HEADERS",
  "AUTOROUTER_PRESETS",
  "BLOG_POSTS",
  "POLICY_TEMPLATES",
];
/** Puts Python on a `ServerClock`, because LiteLLM also keeps entries in its own memory. */
const PYTHON_CLOCK = `import mmap, os, struct, time
clock = mmap.mmap(os.open(os.environ["TRACE_CLOCK"], os.O_RDONLY), 8, access=mmap.ACCESS_READ)
time.time = lambda *_: struct.unpack("d", clock)[0] / 1000
`;

export const DIRECT: Cache = { name: "direct", start: ({ relay }) => Promise.resolve(relay) };

export const mayfly = (auditShare: string | undefined): Cache => ({
  name: "mayfly",
  async start({ relay, clock, folder, stack }) {
    // These restore the defaults that `startServer()` changes.
    const defaults = ["--persistence", "on", "--preload-lua", "auto"];
    const flags = [...proxyFlags(relay.url), ...defaults, "--data-dir", folder];
    if (auditShare !== undefined) flags.push("--proxy-audit-share", auditShare);
    const server = stack.use(
      await startServer({ clock, flags, mainPath: ROOT + checkoutEntry(ROOT) }),
    );
    return { url: (await ProxyClient.of(server)).url, pid: server.pid, port: server.port };
  },
});

export const LITELLM: readonly Cache[] = [
  {
    name: `LiteLLM, ${LITELLM_TTL_DAYS} days`,
    start: (setup) => startLiteLlm(setup, LITELLM_TTL_DAYS),
  },
  { name: "LiteLLM, no expiry", start: (setup) => startLiteLlm(setup, 36_500) },
];

/** Its Redis is a mayfly server, which can follow the clock. That server's CPU is not counted. */
async function startLiteLlm(
  { relay, model, clock, folder, stack }: CacheSetup,
  ttlDays: number,
): ReturnType<Cache["start"]> {
  const store = stack.use(await startServer({ clock, workers: 1 }));
  const port = freePort();
  const url = `http://127.0.0.1:${port}`;
  const config = `${folder}/config.yaml`;
  Deno.writeTextFileSync(
    config,
    JSON.stringify({
      model_list: [{
        model_name: model,
        litellm_params: {
          model: `openai/${model}`,
          api_base: `${relay.url}/v1`,
          api_key: relay.key,
        },
      }],
      general_settings: { master_key: relay.key },
      litellm_settings: {
        telemetry: false,
        cache: true,
        cache_params: { type: "redis", host: "127.0.0.1", port: store.port, ttl: ttlDays * 86_400 },
      },
    }),
  );
  if (clock !== undefined) Deno.writeTextFileSync(`${folder}/sitecustomize.py`, PYTHON_CLOCK);
  const child = stack.use(new Deno.Command("litellm", {
    args: ["--config", config, "--host", "127.0.0.1", "--port", `${port}`],
    // Variables such as REDIS_URL would lead it to the user's own servers.
    clearEnv: true,
    env: {
      PATH: Deno.env.get("PATH") ?? "",
      HOME: Deno.env.get("HOME") ?? "",
      ...clock && { PYTHONPATH: folder, TRACE_CLOCK: clock.path },
      LITELLM_MODE: "PRODUCTION",
      ...Object.fromEntries(LITELLM_LISTS.map((name) => [`LITELLM_LOCAL_${name}`, "True"])),
    },
    stdout: "null",
    stderr: "piped",
  }).spawn());
  const log = new Response(child.stderr).text();
  for (const endsAtMs = Date.now() + LITELLM_START_MS_MAX; Date.now() < endsAtMs;) {
    const lastWords = await Promise.race([log, sleep(200, null)]);
    if (lastWords !== null) {
      throw new Error(`LiteLLM has ended: ${lastWords.trim().split("\n").at(-1)}`);
    }
    const health = await fetch(`${url}/health/liveliness`).then((it) => it.text(), () => null);
    if (health !== null) return { url, pid: child.pid };
  }
  throw new Error("LiteLLM has not started");
}
