// The names under which a server reports its metrics, with all optional parts of a standalone
// server in use.
import { connect, plain } from "../clients/resp_client.ts";
import { until } from "../polling.ts";
import { type ServerOptions, startServer } from "./server.ts";
import { readStats } from "./server_numbers.ts";

/** INFO names include their section and fields, and Prometheus names their type and labels. */
export async function metricNames(options: ServerOptions = {}): Promise<Record<string, string[]>> {
  const directory = await Deno.makeTempDir();
  const flags = ["--persistence", "on", "--data-dir", directory, "--ttl-rule", "t:*=60"];
  flags.push("--cache-rule", "llm:* max-age=1h");
  try {
    await using server = await startServer({ ...options, workers: 1, flags });
    using client = await connect(server.port);
    const commands = "SET llm:1 v,GET llm:1,INCR llm:1,FT.CREATE i SCHEMA a TAG,SAVE";
    for (const command of commands.split(",")) await client.command(...command.split(" "));
    const info = plain(await client.command("INFO", "everything")) as string;
    const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
    const names = {
      info: infoNames(info),
      stats: paths(await readStats(client)),
      prometheus: metrics.trim().split("\n").filter((line) => !line.startsWith("# HELP"))
        .map(prometheusName),
      client: (plain(await client.command("CLIENT", "INFO")) as string).match(/\S+(?==)/g)!,
      dashboard: await dashboardNames(server.httpPort),
    };
    return Object.fromEntries(
      Object.entries(names).map(([kind, list]) => [kind, [...new Set(list)].sort()]),
    );
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

function infoNames(text: string): string[] {
  return text.split("# ").slice(1).flatMap((section) => {
    const [title, ...lines] = section.trim().split("\r\n");
    return lines.flatMap((line) => {
      // Which commands are listed depends on how the server was probed at startup.
      const name = line.slice(0, line.indexOf(":")).replace(/^(cmdstat|latency\w+usec)_.*/, "$1");
      const fields = line.match(/(?<=[:,])[\w.]+(?==)/g) ?? [""];
      return fields.map((field) => `${title} ${name} ${field}`.trim());
    });
  });
}

function prometheusName(line: string): string {
  if (line.startsWith("#")) return line;
  const labels = (line.match(/\w+="[^"]*"/g) ?? [])
    .map((label) => label.replace(/^(command|shard|le|version|namespace)=.*/, "$1"));
  return [/^\w+/.exec(line)![0], ...labels.sort()].join(" ");
}

function paths(value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return paths(value[0], `${path}[]`);
  if (typeof value !== "object" || value === null) return [path];
  return Object.entries(value).flatMap(([name, each]) => paths(each, `${path}.${name}`));
}

async function dashboardNames(httpPort: number): Promise<string[]> {
  const socket = new WebSocket(`ws://127.0.0.1:${httpPort}/ws`), seen: Record<string, unknown> = {};
  socket.onopen = () => socket.send('{"subscribe":"dashboard"}');
  socket.onmessage = ({ data }) => {
    const { samples, ...rest } = JSON.parse(data).dashboard ?? {};
    // A server that has just started has no sample yet.
    Object.assign(seen, rest, samples?.heat.length > 0 ? { samples } : {});
  };
  await until(
    "the dashboard's data",
    () => Promise.resolve(seen),
    ({ now, samples }) => !!now && !!samples,
  );
  await new Promise((resolve) => {
    socket.onclose = resolve;
    socket.close();
  });
  // The order of namespaces, and so the rules of the first, depends on the sampler.
  return paths({ now: seen.now, samples: seen.samples }).filter((path) => !path.includes("rules"));
}
