// EXPIRY FORECAST: how many keys will expire soon, and how much memory that will free.
import type { ForecastCounts } from "../../telemetry/expiry_forecast.ts";
import { countForecast } from "../../telemetry/forecast_walk.ts";
import { type CommandRow, defineCommands, OWN_SINCE } from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { writeValue } from "../context/reply_value.ts";

/** The forecast in progress on this worker. Concurrent callers share its result. */
let runningForecast: Promise<ForecastCounts> | null = null;

/** EXPIRY FORECAST */
function forecast(c: CommandContext): void {
  runningForecast ??= countForecast(c.store, c.nowMs).finally(() => runningForecast = null);
  c.park(runningForecast.then((counts): Finish => (reply) => {
    const byHorizon = counts.byHorizon();
    reply.map(byHorizon.length);
    for (const { horizon, keys, bytes } of byHorizon) {
      reply.bulkText(horizon);
      writeValue(reply, { keys, bytes });
    }
  }));
}

const EXPIRY_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "expiry|forecast",
    flags: ["slow", "asks_workers"],
    complexity: "O(N) where N is the number of keys that expire within an hour",
    tips: "nondeterministic_output request_policy:all_shards response_policy:special",
    summary: "Return how many keys and bytes expire within 1 s, 10 s, 1 min, 10 min and 1 h",
    run: forecast,
  },
];

export const EXPIRY_COMMANDS = defineCommands("server", [
  {
    name: "expiry",
    since: OWN_SINCE,
    summary: "Expiry introspection commands",
    subcommands: EXPIRY_SUBCOMMANDS,
  },
]);
