// The routes that report on the server, and the WebSocket upgrade.
import { ProcessState } from "../../config/settings.ts";
import { ErrorValue } from "../../protocol/value_writer.ts";
import { headerOf } from "../../runtime/request_parts.ts";
import { MetricSource } from "../../telemetry/metric_source.ts";
import {
  METRICS_CONTENT_TYPES,
  metricsFormat,
  metricsText,
} from "../../telemetry/prometheus_text.ts";
import { commandDenial } from "./equivalent_command.ts";
import { commandProblem, problem } from "./problem.ts";
import { applyQuery, COMMAND_OPTIONS } from "./query_options.ts";
import type { Answer, RequestContext } from "./request_context.ts";

const headers: [string, string][] = [
  ["content-type", "application/json"],
  ["cache-control", "no-store"],
  ["x-content-type-options", "nosniff"],
];

/** GET /healthz */
export function health(): Response {
  return new Response('{"status":"alive"}', { headers });
}

/** GET /readyz */
export function ready(c: RequestContext): Response {
  return readiness(c.tools.notReadyReason());
}

/** GET /readyz/proxy. Without its store the proxy still forwards, so only its port counts. */
export function proxyReady(c: RequestContext): Response {
  const { config, settings } = c.tools.services;
  if (config.proxyPort === null) return readiness("the server was started without --proxy");
  if (settings.isDraining !== 0 || settings.state === ProcessState.STOPPING) {
    return readiness("stopping");
  }
  return readiness(settings.isListening === 0 ? "starting" : null);
}

function readiness(reason: string | null): Response {
  return reason === null
    ? new Response('{"status":"ready"}', { headers })
    : new Response(JSON.stringify({ status: "not ready", reason }), { status: 503, headers });
}

/** GET /metrics */
export function metrics(c: RequestContext): Response {
  const denial = commandDenial(c.session, "info"), { services, engine: { store, clock } } = c.tools;
  if (denial !== null) return commandProblem(denial);
  const format = metricsFormat(headerOf(c.request, "accept"));
  const text = metricsText(new MetricSource(services, store, clock.nowMs()), format);
  c.countSent(text.length);
  return new Response(text, {
    headers: { "content-type": METRICS_CONTENT_TYPES[format], "cache-control": "no-store" },
  });
}

/** GET /stats */
export async function stats(c: RequestContext): Promise<Response> {
  const [value] = await c.run([["STATS"]]);
  if (value instanceof ErrorValue) return commandProblem(value.text);
  const text = value as Uint8Array<ArrayBuffer>;
  c.countSent(text.length);
  return new Response(text, { headers });
}

/** GET /ws */
export function upgrade(c: RequestContext): Answer {
  const { request } = c;
  return request.method === "GET" && headerOf(request, "upgrade")?.toLowerCase() === "websocket"
    ? applyQuery(c, COMMAND_OPTIONS) ?? c.tools.upgrade(c)
    : problem("upgrade-required", "a WebSocket upgrade is required", { upgrade: "websocket" });
}
