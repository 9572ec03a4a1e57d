// suite: long
// `deploy/nginx.proxy.conf` in a real nginx, while the proxy restarts or dies and the model fails.
import assert from "node:assert/strict";
import { refusesConnections } from "../../../src/startup/port_probe.ts";
import { readPage } from "../../support/manual.ts";
import { needs, needsAll, needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import {
  EVENT_HEADERS,
  MockModel,
  type ModelCall,
  sendJson,
} from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  ProxyClient,
  type Received,
  received,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startNginx } from "../../support/servers/nginx.ts";
import { freePort, type RunningServer, startServer } from "../../support/servers/server.ts";

const NGINX = needsAll(needsLinux("closing only a listener"), needs("nginx"));
const CLIENT_COUNT = 4;

interface Deployment extends AsyncDisposable {
  readonly model: MockModel;
  /** A client of nginx, with the first server. */
  readonly front: ProxyClient;
  startProxy(): Promise<RunningServer>;
  /** Kills the first server, and resolves once its port is closed. */
  killProxy(): Promise<void>;
}

async function deploy(file: string = readPage("deploy/nginx.proxy.conf")): Promise<Deployment> {
  await using stack = new AsyncDisposableStack();
  const data = stack.use(new DataDirectory());
  const model = stack.use(await MockModel.start());
  const ports: Record<string, number> = {
    7270: freePort(),
    7272: freePort(),
    8000: Number(new URL(model.url).port),
  };
  const recipe = file.replace(/:(\d{4})/g, (_, port) => `:${ports[port]}`);
  stack.use(await startNginx(stack.use(new DataDirectory()).path, recipe));
  const flags = ["--proxy", model.url, "--proxy-port", `${ports[7272]}`, ...data.flags("never")];
  const servers = stack.use(new AsyncDisposableStack());
  const startProxy = async (): Promise<RunningServer> =>
    servers.adopt(await startServer({ workers: 2, flags }), (server) => server.kill());
  const front = new ProxyClient(await startProxy(), ports[7270]);
  const killProxy = async (): Promise<void> => {
    await front.server.kill();
    // The kernel cancels io_uring's poll, which holds the listener, some ms after the process ends.
    await until("the port is closed", () => refusesConnections(["127.0.0.1"], ports[7272]));
  };
  return Object.assign(stack.move(), { model, front, startProxy, killProxy });
}

/** Clients that send numbered requests without a pause. Every second request is a stream. */
class Traffic implements AsyncDisposable {
  sentCount = 0;
  readonly failedNumbers: number[] = [];
  readonly #answerCounts = { proxy: 0, model: 0 };
  readonly #clients: Promise<void>[];
  #isStopped = false;

  constructor(front: ProxyClient) {
    this.#clients = Array.from({ length: CLIENT_COUNT }, () => this.#send(front));
  }

  async untilAnsweredBy(source: "proxy" | "model"): Promise<void> {
    const count = this.#answerCounts[source] + 5 * CLIENT_COUNT;
    await until(`the ${source} answers`, () => this.#answerCounts[source] >= count);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients);
  }

  async #send(front: ProxyClient): Promise<void> {
    while (!this.#isStopped) {
      this.sentCount++;
      const number = this.sentCount;
      const request = chat(`${number}`, { stream: number % 2 === 0 });
      const answer = await front.post(CHAT, request).catch(() => null);
      if (answer?.status !== 200 || answer.isCut) this.failedNumbers.push(number);
      else this.#answerCounts[answer.cache === "" ? "model" : "proxy"]++;
    }
  }
}

/** Starts a request without an answer yet, and a stream. Returns a function that ends both. */
async function holdTwo({ model, front }: Deployment): Promise<() => Promise<Received[]>> {
  const held: ModelCall[] = [];
  model.delayMs = 20;
  model.eventMs = 5;
  model.behave = (call) => {
    if (call.json.user !== "held" || held.length === 2) return model.answer(call);
    held.push(call);
    if (call.json.stream) call.response.writeHead(200, EVENT_HEADERS).write("data: {}\n\n");
  };
  const whole = front.post(CHAT, chat("whole", { user: "held" }));
  const stream = await front.open(CHAT, chat("stream", { user: "held", stream: true }));
  await until("both calls run", () => held.length === 2);
  return () => {
    for (const { response, json } of held) response.end(json.stream ? "data: [DONE]\n\n" : "{}");
    return Promise.all([whole, received(stream)]);
  };
}

function assertNoneRepeated({ calls }: MockModel): void {
  assert.equal(new Set(calls.map(({ body }) => String(body))).size, calls.length);
}

Deno.test("a restart behind nginx fails no request", NGINX, async () => {
  await using deployment = await deploy();
  const finish = await holdTwo(deployment);
  await using traffic = new Traffic(deployment.front);
  await traffic.untilAnsweredBy("proxy");
  const stopped = deployment.front.server.stop();
  await traffic.untilAnsweredBy("model");
  for (const { status, isCut } of await finish()) assert.deepEqual([status, isCut], [200, false]);
  assert.equal(await stopped, 0);
  await deployment.startProxy();
  assert.notEqual((await deployment.front.post(CHAT, chat("first"))).cache, "");
  await traffic.untilAnsweredBy("proxy");
  await traffic[Symbol.asyncDispose]();
  assert.deepEqual(traffic.failedNumbers, []);
  assertNoneRepeated(deployment.model);
});

Deno.test(
  "kill -9 behind nginx fails only requests in flight, and repeats none",
  NGINX,
  async () => {
    await using deployment = await deploy();
    const finish = await holdTwo(deployment);
    await using traffic = new Traffic(deployment.front);
    await traffic.untilAnsweredBy("proxy");
    await deployment.killProxy();
    const lastInFlight = traffic.sentCount;
    await traffic.untilAnsweredBy("model");
    const [whole, stream] = await finish();
    assert.deepEqual([whole.status, stream.isCut], [502, true]);
    await traffic[Symbol.asyncDispose]();
    assert.deepEqual(traffic.failedNumbers.filter((number) => number > lastInFlight), []);
    assertNoneRepeated(deployment.model);
  },
);

Deno.test("a model's error or slow answer never makes nginx bypass the proxy", NGINX, async () => {
  const file = readPage("deploy/nginx.proxy.conf");
  await using deployment = await deploy(file.replace(/read_timeout \w+/, "read_timeout 1s"));
  const { model, front } = deployment;
  const faults: MockModel["behave"][] = [
    ...[429, 500, 502, 503, 504].map((status) => (call: ModelCall) => sendJson(call, {}, status)),
    ({ response }) => response.destroy(),
    ({ response }) => response.socket!.end("HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n"),
    () => {},
  ];
  for (const [i, fault] of faults.entries()) {
    model.behave = fault;
    // nginx may repeat a GET, unlike a POST.
    const answers = await Promise.all(
      [front.post(CHAT, chat(`${i}`)), fetch(`${front.url}/other`).then(received)]
        .map((answer) => answer.catch(() => null)),
    );
    for (const answer of answers) assert.ok(answer?.status !== 200 || answer.isCut);
    model.behave = (call) => model.answer(call);
    await front.post(CHAT, chat(`after ${i}`));
    const bypassed = model.calls.filter(({ headers }) => headers.via === undefined);
    assert.deepEqual(bypassed.map(({ method }) => `${method} after fault ${i}`), []);
  }
});

Deno.test("nginx passes the headers that the proxy accepts", NGINX, async () => {
  await using deployment = await deploy();
  const { model, front } = deployment;
  const long = "a".repeat(511 * 1024);
  model.behave = (call) => sendJson(call, {}, 200, { "x-long": long });
  // The simulated model takes at most 16 KiB, and the proxy drops its own password.
  const sent = `x-mayfly-password: ${"a".repeat(63 * 1024)}\r\nx_a: 1\r\nx.b: 2`;
  const answer = await front.raw(`GET /a HTTP/1.1\r\nhost: localhost\r\n${sent}`);
  assert.match(answer.slice(0, 100), /^HTTP\/1.1 200/);
  assert.ok(answer.includes(long));
  const { headers } = model.calls[0];
  assert.deepEqual([headers.x_a, headers["x.b"]], ["1", "2"]);
});

Deno.test("nginx reuses no upstream connection, even if that stays open", NGINX, async () => {
  // From 1.29.7 on, this is nginx's default.
  const file = readPage("deploy/nginx.proxy.conf").replace("backup;", "backup; keepalive 32;");
  await using deployment = await deploy(file);
  const { model, front } = deployment;
  const sockets = new Set<unknown>();
  await deployment.killProxy();
  model.behave = (call) => {
    sockets.add(call.response.socket);
    sendJson(call, {}, 200, { connection: "keep-alive" });
  };
  for (const prompt of "abc") assert.equal((await front.post(CHAT, chat(prompt))).status, 200);
  assert.deepEqual([sockets.size, model.calls[0].headers.connection], [3, "close"]);
});
