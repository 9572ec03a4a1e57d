// Checks a server that was started as a template of `deploy/` starts it. Only ports, other servers'
// addresses and the disk cache's size are replaced.
import assert from "node:assert/strict";
import { parseMemorySize } from "../../../src/config/memory_size.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import { CHAT, chat } from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { freePort } from "../../support/servers/free_port.ts";
import { NatsServers } from "../../support/servers/nats_servers.ts";
import { type Launch, SECRETS, type Variables } from "./deploy_templates.ts";

/** Starts a server that finds the files of `secretsFolder` in `/run/secrets`, and waits until it is ready. */
export type Starter = (
  args: readonly string[],
  env: Variables,
  secretsFolder: string,
) => Promise<AsyncDisposable & { readonly output: string }>;

/** Asserts that exactly the given features work. */
export async function assertServes(
  start: Starter,
  launch: Launch,
  ...features: ("proxy" | "disk")[]
): Promise<void> {
  using folder = new DataDirectory();
  await using model = await MockModel.start();
  await using nats = "MAYFLY_CLUSTER" in launch.env ? await NatsServers.start() : null;
  // The server may run as another user.
  Deno.chmodSync(folder.path, 0o755);
  for (const name of launch.secrets ?? []) {
    Deno.writeTextFileSync(`${folder.path}/${name}`, `${SECRETS[name]}\n`, { mode: 0o644 });
  }
  const [port, httpPort, proxyPort] = [freePort(), freePort(), freePort()];
  const env = { ...launch.env };
  Object.assign(env, { MAYFLY_PORT: `${port}`, MAYFLY_HTTP_PORT: `${httpPort}` });
  if (env.MAYFLY_PROXY) {
    Object.assign(env, { MAYFLY_PROXY: model.url, MAYFLY_PROXY_PORT: `${proxyPort}` });
  }
  if (parseMemorySize(env.MAYFLY_DISK_CACHE ?? "0")) env.MAYFLY_DISK_CACHE = "16mb";
  if (nats !== null) env.MAYFLY_CLUSTER = nats.urls.join();
  await using server = await start(launch.args, env, folder.path);
  const log = server.output;
  assert.doesNotMatch(log, /has no effect|not a setting|no password|for-redis|for\/the/);
  assert.equal(log.includes("proxy on port"), features.includes("proxy"));

  using client = await connect(port);
  assert.equal(plain(await client.command("AUTH", SECRETS.password)), "+OK");
  await until(
    "a write succeeds",
    async () => plain(await client.command("SET", "k", "v")) === "+OK",
  );
  const info = String(plain(await client.command("INFO", "all")));
  assert.equal(/^disk_cache_size:[1-9]/m.test(info), features.includes("disk"));
  if (!features.includes("proxy")) return;
  assert.match(await post(proxyPort, SECRETS.password), /^HTTP\/1.1 401/);
  assert.match(await post(proxyPort, SECRETS["proxy-password"]), /^HTTP\/1.1 200.*fwd=miss/s);
  assert.match(await post(proxyPort, SECRETS["proxy-password"]), /^HTTP\/1.1 200.*mayfly; hit/s);
  assert.equal(model.calls.length, 1);
}

/** Sends a chat request with a service's name in `Host`, which `fetch` cannot do. */
async function post(port: number, password: string): Promise<string> {
  const connection = await Deno.connect({ hostname: "127.0.0.1", port });
  const body = JSON.stringify(chat("hello"));
  const request = [
    `POST ${CHAT} HTTP/1.1`,
    "host: mayfly.default.svc:7272",
    `x-mayfly-password: ${password}`,
    "content-type: application/json",
    `content-length: ${body.length}`,
    "connection: close",
    "",
    body,
  ];
  await connection.write(new TextEncoder().encode(request.join("\r\n")));
  return await new Response(connection.readable).text();
}
