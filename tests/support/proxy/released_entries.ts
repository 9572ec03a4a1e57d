// Starts a server on the entries that an earlier release of the model proxy stored.
import { copyFixture } from "../data/fixture_files.ts";
import type { DataDirectory } from "../servers/data_directory.ts";
import { type RunningServer, type ServerOptions, startServer } from "../servers/server.ts";
import { RECORDING_FLAGS } from "./recorded_requests.ts";

export function startOnFixture(
  commit: string,
  data: DataDirectory,
  more: readonly string[] = [],
  options: ServerOptions = {},
): Promise<RunningServer> {
  copyFixture(`proxy-${commit}`, data.path);
  const flags = [...RECORDING_FLAGS, ...more, "--proxy-port", "0", ...data.flags("interval")];
  return startServer({ workers: 1, flags, ...options });
}
