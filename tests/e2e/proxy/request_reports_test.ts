// suite: long
// One report of each request reaches the metrics, the log and its span, in both versions of HTTP.
import assert from "node:assert/strict";
import { needsDeno } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS, sendJson } from "../../support/proxy/mock_model.ts";
import { CHAT, chat, proxySteps, received, startProxy } from "../../support/proxy/proxy_client.ts";
import { freePort } from "../../support/servers/free_port.ts";

interface ExportedSpan {
  traceId: string;
  kind: number;
  status: { code: number };
  attributes: { key: string; value: { stringValue: string } }[];
}

const KIND_SERVER = 2;
const STATUS_ERROR = 2;
const ROUTE = "mayfly_proxy_route_";
const STREAM = chat("secret", { stream: true, temperature: 1 });

for (const [http1, traces] of [[true, false], [true, true], [false, false], [false, true]]) {
  const title = `a request's report in HTTP/${http1 ? 1 : 2}${traces ? ", traced" : ""}`;
  Deno.test(title, traces ? needsDeno("tracing") : {}, async (t) => {
    const spans: ExportedSpan[] = [];
    const address = { hostname: "127.0.0.1", port: 0, onListen() {} };
    await using collector = Deno.serve(address, async (request) => {
      const { resourceSpans } = await request.json();
      for (const each of resourceSpans?.[0].scopeSpans ?? []) spans.push(...each.spans);
      return Response.json({});
    });
    const dead = `http://127.0.0.1:${freePort()}`;
    await using setup = await startProxy({
      flags: ["--proxy", `/dead=${dead}/secret`, "--proxy-log", "--log-format", "json"],
      env: {
        ...traces && { OTEL_DENO: "true" },
        OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector.addr.port}`,
        OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
        OTEL_BSP_SCHEDULE_DELAY: "20",
      },
    });
    const { model, proxy, server } = setup;
    using client = Deno.createHttpClient({ http1 });
    let traceId = "";
    let departure = new AbortController();

    function open(json: object, path = CHAT): Promise<Response> {
      traceId = crypto.randomUUID().replaceAll("-", "");
      departure = new AbortController();
      const headers = { traceparent: `00-${traceId}-${"b".repeat(16)}-01`, "x-request-id": "r1" };
      const { signal } = departure;
      return fetch(proxy.url + path, {
        method: "POST",
        body: JSON.stringify(json),
        headers,
        client,
        signal,
      });
    }

    /** Checks the last request's line and span, and returns the line. */
    async function expectReport(status: number, ending: string): Promise<Record<string, unknown>> {
      const find = () => server.output().stderr.split("\n").find((it) => it.includes(traceId));
      const text = await until("the line", find);
      const line = JSON.parse(text);
      assert.doesNotMatch(text, /secret/);
      assert.deepEqual([line.status, line.ending, line.requestId], [status, ending, "r1"]);
      assert.equal(await proxy.metric("mayfly_proxy_open_requests"), 0);
      if (!traces) return line;
      const span = await until(
        "the span",
        () => spans.find((it) => it.traceId === traceId && it.kind === KIND_SERVER),
      );
      const values = ["gen_ai.request.model", "mayfly.outcome", "mayfly.ending", "mayfly.upstream"]
        .map((name) => span.attributes.find(({ key }) => key === name)?.value.stringValue);
      assert.deepEqual(values, ["m", line.outcome, ending, line.upstream]);
      assert.equal(span.status.code === STATUS_ERROR, ending === "broken" || status >= 500);
      return line;
    }

    await proxySteps(t, setup, {
      async "times hits and misses, and names the upstream that fails"() {
        model.behave = (call) => {
          call.response.setHeader("request-id", "u1");
          return model.answer(call);
        };
        for (const [outcome, id] of [["miss", "u1"], ["hit", undefined]]) {
          await received(await open(chat("secret")));
          const line = await expectReport(200, "whole");
          assert.deepEqual(
            [line.outcome, line.upstream, line.upstreamRequestId],
            [outcome, model.url, id],
          );
          assert.equal(
            await proxy.metric("mayfly_proxy_request_duration_seconds_count", outcome),
            1,
          );
        }
        await received(await open(chat("secret"), `/dead${CHAT}`));
        const { upstream, error } = await expectReport(502, "whole");
        assert.deepEqual([upstream, error], [dead, "upstream-failed"]);
        const labels = `{route="/dead",upstream="${dead}",`;
        assert.equal(await proxy.metric(`${ROUTE}failures_total${labels}kind="connect"}`), 1);
        assert.equal(await proxy.metric(`${ROUTE}responses_total${labels}status="5xx"}`), 1);
        assert.equal(await proxy.metric(`${ROUTE}failures_total`, model.url), 0);
        assert.equal(await proxy.metric(`${ROUTE}responses_total`, model.url), 2);
        assert.equal(await proxy.metric(`${ROUTE}upstream_responses_total`, model.url), 1);
      },

      async "tells broken streams from abandoned and whole ones"() {
        const ends: [event: string, end: () => void, ending: string][] = [
          ["{}", () => model.calls.at(-1)!.response.end(), "whole"],
          ["{}", () => model.calls.at(-1)!.response.destroy(), "broken"],
          ['{"error":{}}', () => model.calls.at(-1)!.response.end(), "broken"],
          ["{}", () => departure.abort(), "abandoned"],
          ["[DONE]", () => departure.abort(), "whole"],
        ];
        for (const [event, end, ending] of ends) {
          model.behave = ({ response }) =>
            response.writeHead(200, EVENT_HEADERS).write(`data: ${event}\n\n`);
          const response = await open(STREAM);
          const reader = response.body!.getReader();
          await reader.read();
          reader.releaseLock();
          end();
          await received(response);
          await expectReport(200, ending);
        }
        assert.equal(await proxy.metric(`${ROUTE}broken_responses_total`, model.url), 2);
        assert.equal(await proxy.metric(`${ROUTE}abandoned_requests_total`, model.url), 1);
      },

      async "stays open until a large answer has been read"() {
        model.behave = (call) => sendJson(call, "a".repeat(2 ** 25));
        await open(STREAM);
        assert.equal(await proxy.metric("mayfly_proxy_open_requests"), 1);
        departure.abort();
        await expectReport(200, "abandoned");
      },

      async "shows a call while it hangs, and its client's departure"() {
        const release = model.hold();
        const answer = open(chat("secret"));
        for (
          const name of ["route_open_calls", "route_silence", "model_seconds_total", "connections"]
        ) {
          await until(name, () => proxy.metric(`mayfly_proxy_${name}`), (value) => value > 0);
        }
        departure.abort();
        await assert.rejects(answer);
        await expectReport(499, "abandoned");
        assert.equal(
          await proxy.metric("mayfly_proxy_request_duration_seconds_count", "abandoned"),
          1,
        );
        assert.equal(await proxy.metric(`${ROUTE}responses_total`), 0);
        release();
      },
    });
  });
}
