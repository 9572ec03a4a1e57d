// Starts a server on the entries that an earlier release of the model proxy stored.
import { gunzipSync } from "node:zlib";
import type { DataDirectory } from "../servers/data_directory.ts";
import { type RunningServer, type ServerOptions, startServer } from "../servers/server.ts";
import { RECORDING_FLAGS } from "./recorded_requests.ts";

export function startOnFixture(
  commit: string,
  data: DataDirectory,
  more: readonly string[] = [],
  options: ServerOptions = {},
): Promise<RunningServer> {
  const fixture = new URL(`../../fixtures/proxy-${commit}/`, import.meta.url);
  for (const { name } of Deno.readDirSync(fixture)) {
    const bytes = gunzipSync(Deno.readFileSync(new URL(name, fixture)));
    Deno.writeFileSync(`${data.path}/${name.slice(0, -".gz".length)}`, bytes);
  }
  const flags = [...RECORDING_FLAGS, ...more, "--proxy-port", "0", ...data.flags("interval")];
  return startServer({ workers: 1, flags, ...options });
}
