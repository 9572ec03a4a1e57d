// The loads of the memory envelope test: the largest inputs of each entry path, and clients that
// misbehave. A feature that lets clients allocate memory adds a row. Any reply is acceptable,
// errors and disconnections included.
import { type Argument, connect, encodeCommand, type RespClient } from "../clients/resp_client.ts";
import type { RunningServer } from "./server.ts";

export interface Load {
  /** It fills the overdraft, which is a separate term of the bound. */
  readonly overdraws?: boolean;
  /** It uses the memory for queries, which is another one. */
  readonly searches?: boolean;
  run(server: RunningServer): Promise<void>;
}

const MIB = 2 ** 20;
const bytes = (count: number) => new Uint8Array(count).fill(120);
const times = <Item>(count: number, item: (index: number) => Item) =>
  Array.from({ length: count }, (_, index) => item(index));

/** Runs `use` with that many clients, and closes them afterwards. */
export async function withClients(
  { port }: RunningServer,
  count: number,
  use: (clients: RespClient[]) => Promise<unknown>,
): Promise<void> {
  const clients: RespClient[] = [];
  try {
    while (clients.length < count) clients.push(await connect(port, { timeoutMs: 120_000 }));
    await use(clients);
  } finally {
    for (const client of clients) client.close();
  }
}

/** That many clients send the commands at the same time, and read the replies. */
function sendAll(
  server: RunningServer,
  count: number,
  commands: readonly (Argument[] | Uint8Array)[],
): Promise<void> {
  const requests = commands.map((each) => each instanceof Uint8Array ? each : encodeCommand(each));
  return withClients(server, count, (clients) =>
    Promise.allSettled(clients.map(async (client) => {
      for (const request of requests) await client.send(request);
      for (const _ of requests) await client.reply();
    })));
}

/**
 * That many clients send `request` and read nothing, while another one runs `meanwhile` or waits
 * for its turn.
 */
function stall(
  server: RunningServer,
  count: number,
  request: Uint8Array,
  meanwhile: Argument[][] = [],
): Promise<void> {
  return withClients(server, count, async (clients) => {
    await Promise.allSettled(clients.map((client) => client.send(request)));
    await sendAll(server, 1, [["PING"], ...meanwhile, ["BLPOP", "nothing", "2"]]);
  });
}

async function post({ httpPort }: RunningServer, count: number, path: string, body: string) {
  const headers = { "content-type": "application/json" },
    url = `http://127.0.0.1:${httpPort}${path}`;
  await Promise.allSettled(
    times(count, async () => (await fetch(url, { method: "POST", headers, body })).bytes()),
  );
}

function sendMessage({ httpPort }: RunningServer, text: string): Promise<unknown> {
  const socket = new WebSocket(`ws://127.0.0.1:${httpPort}/ws`);
  socket.onopen = () => socket.send(text);
  socket.onmessage = () => socket.close();
  return new Promise((resolve) => socket.onclose = resolve);
}

/** A JSON array with nearly the most elements. With KEY it also has nearly the most bytes. */
const longArray = (head: string, item: string) => `[${head}${`${item},`.repeat(1e6)}${item}]`;
const KEY = '"key:012345678"';

/** A command with a million keys. */
function withMostKeys(name: string, last: string): Uint8Array {
  const keys = times(1e6, (i) => `$7\r\n${1e6 + i}\r\n`).join("");
  const words = [name, last].map((word) => `$${word.length}\r\n${word}\r\n`);
  return new TextEncoder().encode(`*${1e6 + 2}\r\n${words[0]}${keys}${words[1]}`);
}
const fields = (count: number, valueBytes: number) => {
  const value = bytes(valueBytes);
  return times(count, (i) => [`f${i}`, value]).flat();
};

export const LOADS: Readonly<Record<string, Load>> = {
  "a full cache under writes of all sizes": {
    async run(server) {
      const values = [100, 5000, 100_000, 2 * MIB].map(bytes);
      await sendAll(server, 2, times(240, (i) => ["SET", `key:${i}`, values[i % 4]]));
    },
  },
  "RESP: the most arguments, and the longest request": {
    async run(server) {
      await sendAll(server, 1, [withMostKeys("EXISTS", "k"), withMostKeys("BLPOP", "0.01")]);
      await sendAll(server, 1, [
        ["HSET", "hash", ...fields(600, 100_000)],
        ["ECHO", bytes(60 * MIB)],
      ]);
    },
  },
  "RESP: large values from several clients": {
    run: (server) =>
      sendAll(server, 6, [["SET", "large", bytes(40 * MIB)], ["APPEND", "large", "x"]]),
  },
  "RESP: unfinished requests": {
    run: (server) => stall(server, 20, encodeCommand(["ECHO", bytes(20 * MIB)]).subarray(0, -10)),
  },
  "text: the longest lines": {
    run: (server) =>
      stall(server, 40, new TextEncoder().encode(`MGET${" k".repeat(32_000)}\n`.repeat(2))),
  },
  "HTTP: the longest bodies": {
    async run(server) {
      await post(server, 3, "/v1/command", longArray('"EXISTS",', KEY));
      await post(server, 2, "/v1/command", longArray("", "[]"));
      await post(server, 2, "/v1/mget", `{"keys":${longArray("", "0")}}`);
      const url = `http://127.0.0.1:${server.httpPort}/v1/keys/large`, body = bytes(40 * MIB);
      await Promise.allSettled(
        times(4, async () => (await fetch(url, { method: "PUT", body })).bytes()),
      );
    },
  },
  "WebSocket: the longest messages": {
    async run(server) {
      const texts = [longArray('"EXISTS",', KEY), longArray('"ECHO",', "{}")];
      await Promise.all(times(3, (i) => sendMessage(server, texts[i % 2])));
    },
  },
  "CONFIG SET: long values": {
    run(server) {
      const text = "a:* ".repeat(10 * MIB);
      const names = ["cache-rule", "client-output-buffer-limit", "notify-keyspace-events", "save"];
      return sendAll(server, 1, names.map((name) => ["CONFIG", "SET", name, text]));
    },
  },
  "JSON: regular expressions and a large document": {
    run: (server) =>
      sendAll(server, 1, [
        ["JSON.SET", "doc", "$", '[{"name":"a"}]'],
        ...times(
          4,
          (i) => ["JSON.GET", "doc", `$[?(@.name =~ "(?:${"a?".repeat(490)}${i}){1000}")]`],
        ),
        ["JSON.SET", "doc", "$", longArray("", "1").replace("1,1,", "")],
        ["JSON.NUMINCRBY", "doc", "$[*]", "1"],
      ]),
  },
  "scripts: all of Lua's memory, and rewrites of one key": {
    run: (server) =>
      sendAll(server, 2, [
        ["EVAL", "local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 1e5) .. i end", "0"],
        ["EVAL", "for i = 1, 3000 do redis.call('set', 'k', ARGV[1]) end", "0", bytes(100_000)],
      ]),
  },
  "scripts: the whole overdraft": {
    overdraws: true,
    run: (server) =>
      sendAll(server, 1, [
        ["CONFIG", "SET", "maxmemory-policy", "noeviction"],
        ["FLUSHALL"],
        ["EVAL", "for i = 1, 1e5 do redis.call('set', i, ARGV[1]) end", "0", bytes(7000)],
        ["FLUSHALL"],
        ["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"],
      ]),
  },
  "transactions: full queues, and copies": {
    async run(server) {
      const value = bytes(50_000), sets = times(1200, () => ["SET", "k", value]);
      await sendAll(server, 4, [["MULTI"], ...sets, ["EXEC"]]);
      const copies = times(600, () => ["COPY", "from", "to", "REPLACE"]);
      await sendAll(server, 1, [["SET", "from", bytes(400_000)], ["MULTI"], ...copies, ["EXEC"]]);
    },
  },
  "slow readers: many, of a string": {
    async run(server) {
      await sendAll(server, 1, [["SET", "text", bytes(400_000)]]);
      const request = new TextEncoder().encode("*2\r\n$3\r\nGET\r\n$4\r\ntext\r\n".repeat(30));
      await stall(server, 300, request);
    },
  },
  "slow readers: of a large hash": {
    async run(server) {
      await sendAll(server, 1, [["HSET", "hash", ...fields(20_000, 1000)]]);
      await stall(server, 40, encodeCommand(["HGETALL", "hash"]));
    },
  },
  "slow readers: of large values that are replaced": {
    run: (server) =>
      withClients(server, 20, async (clients) => {
        for (const client of clients) {
          await sendAll(server, 1, [["SET", "large", bytes(20 * MIB)]]);
          await client.send(encodeCommand(["GET", "large"]));
        }
      }),
  },
  "slow readers: subscribers": {
    async run(server) {
      const messages = [bytes(2000), bytes(200_000)];
      const publishes = times(2000, (i) => ["PUBLISH", "news", messages[+(i % 20 === 0)]]);
      await stall(server, 100, encodeCommand(["SUBSCRIBE", "news"]), publishes);
    },
  },
};

const keys = (count: number, prefix: string) => times(count, (i) => `${prefix}${i}`);

/** The loads for a server with a disk cache, in this order. */
export const DISK_LOADS: Readonly<Record<string, Load>> = {
  "disk cache: five times the memory, in values of all sizes": {
    async run(server) {
      const long = bytes(4 * MIB), short = bytes(30_000);
      await sendAll(server, 1, keys(50, "long").map((key) => ["SET", key, long]));
      await sendAll(server, 1, keys(4000, "short").map((key) => ["SET", key, short]));
    },
  },
  "disk cache: the longest reads from several clients": {
    run: (server) =>
      sendAll(server, 3, [["MGET", ...keys(50, "long")], ["MGET", ...keys(2000, "short")]]),
  },
  "disk cache: slow readers": {
    run: (server) =>
      withClients(server, 100, async (clients) => {
        for (const [i, client] of clients.entries()) {
          await client.send(encodeCommand(["MGET", `long${i % 50}`, `long${(i + 1) % 50}`]));
        }
        await sendAll(server, 1, [["GET", "short0"], ["BLPOP", "nothing", "2"]]);
      }),
  },
};

/** They run on a server of their own, because the code of queries stays loaded. */
export const SEARCH_LOADS: Readonly<Record<string, Load>> = {
  "search: whole documents, groups and cursors for many clients": {
    searches: true,
    async run(server) {
      const words = (line: string) => line.split(" ");
      const body = (i: number) => `${i}`.padEnd(50_000, "x");
      await sendAll(server, 1, [
        ["FLUSHALL"],
        words("FT.CREATE i SCHEMA n NUMERIC t TAG"),
        ...times(800, (i) => ["HSET", `page:${i}`, "n", `${i}`, "t", "a", "body", body(i)]),
      ]);
      await stall(server, 12, encodeCommand(words("FT.SEARCH i * LIMIT 0 1000")));
      await sendAll(server, 4, [
        words("FT.AGGREGATE i * LOAD 1 body GROUPBY 1 @n REDUCE TOLIST 1 @body LIMIT 0 1"),
        words("FT.AGGREGATE i * LOAD * SORTBY 1 @n MAX 1000 WITHCURSOR COUNT 10"),
      ]);
    },
  },
  "search: the longest list of tags, and many copies of a JSON document": {
    searches: true,
    run: (server) =>
      sendAll(server, 1, [
        ["FLUSHALL"],
        ["FT.CREATE", "j", "ON", "JSON", "SCHEMA", "$.t", "AS", "t", "TAG"],
        ["JSON.SET", "doc", "$", `["${"x".repeat(8 * MIB)}"]`],
        ["FT.SEARCH", "j", "*", "RETURN", "1", `$[${"0,".repeat(500)}0]`, "DIALECT", "3"],
        ["FT.SEARCH", "j", `@t:{${"a|".repeat(1_900_000)}a}`],
        ["FT.DROPINDEX", "j"],
      ]),
  },
};
