// `mayfly ping`: a health check whose exit code says whether a server is serving.
import { Command } from "commander";
import { SUBCOMMANDS } from "../config/subcommands.ts";
import {
  addClientOptions,
  type ClientOptions,
  endpointOf,
  timeParser,
} from "./client/client_options.ts";
import { askOnce } from "./client/connection.ts";

interface PingOptions extends ClientOptions {
  readonly timeout: number;
}

const TIMEOUT_MS_MAX = 600_000;

/** Creates the command, which prints `PONG` or throws a one-line error. */
export function pingCommand(print: (text: string) => void): Command {
  return addClientOptions(new Command("ping"))
    .description(SUBCOMMANDS.ping)
    .option("--timeout <ms>", "time limit", timeParser("ms", 1, TIMEOUT_MS_MAX), 1000)
    .action(async (options: PingOptions) => {
      const reply = await askOnce(endpointOf(options), ["PING"], options.timeout);
      if (reply !== "PONG") throw new Error(`the server answered ${JSON.stringify(reply)}`);
      print("PONG\n");
    });
}
