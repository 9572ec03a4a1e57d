// Valkey's additions to the commands of Redis must have the replies of Valkey 9.1.
import assert from "node:assert/strict";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, plain } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { wordsOf } from "./redis_calls.ts";

const lua = (code: string): string => code.replaceAll(" ", "\\x20");
const CALLS = `
  SET k abc; BITCOUNT k 1; BITCOUNT k -1; BITCOUNT none 0; DELIFEQ k ab; DELIFEQ k abc; DELIFEQ k abc
  HSETEX h XX FIELDS 1 a 1; HSETEX h NX EX 600 FIELDS 1 a 1; HSETEX h NX FIELDS 1 b 1
  HSETEX h XX FNX FIELDS 1 b 1; HSETEX h XX FXX FIELDS 1 c 1; HLEN h; DELIFEQ h a; HSCAN h 0 NOSCORES
  ZADD z 1 a 2 b; ZSCAN z 0 NOSCORES; ZSCAN z 0 MATCH b NOSCORES; ZSCAN z 0 NOVALUES
  EVAL ${
    lua("return {server.call('zcard', KEYS[1]), server == redis, server.pcall('get', 'none')}")
  } 1 z
  FUNCTION LOAD ${
    lua(
      "#!lua name=l\\nserver.register_function('f', function(k) return server.call('zcard', k[1]) end)",
    )
  }
  FCALL f 1 z; SCRIPT LOAD ${
    lua("return 1")
  }; SCRIPT SHOW E0E1F9FABFC9D4800C877A703B823AC0578FF8DB; SCRIPT SHOW x
  GEOADD g 1 1 a 1.5 1.2 b 3 3 c 0.2 1.9 d; GEOSEARCH g BYPOLYGON 3 0 0 2 0 2 3 WITHDIST ASC
  GEOSEARCH g BYPOLYGON 5 -9 -9 9 -9 9 9 1.2 0 -9 9 DESC; GEOSEARCHSTORE out g BYPOLYGON 3 0 0 2 0 2 3
  GEOSEARCH g BYPOLYGON 4 0 0 2 0 2 3; GEOSEARCH g FROMMEMBER a BYPOLYGON 3 0 0 2 0 2 3
  GEOSEARCH none BYPOLYGON 3 0 0 2 0 2 3; CLIENT CAPA redirect unknown; ACL SETUSER u alldbs
  CLIENT LIST FLAGS Z; CLIENT LIST CAPA x; CLIENT LIST IDLE 0; CLIENT LIST DB 99; CLIENT LIST NOT-USER nobody
`.trim().split(/\s*(?:\n|;)\s*/);
const FILTERS = [
  ...[
    "NAME a",
    "NOT-NAME a",
    "DB 3",
    "NOT-DB 3 SKIPME yes",
    "LIB-NAME x",
    "NOT-LIB-NAME x LIB-VER 2",
  ],
  ...[
    "CAPA r",
    "NOT-CAPA r",
    "FLAGS T",
    "NOT-FLAGS N",
    "IP 127.0.0.1",
    "NOT-IP 127.0.0.1",
    "IDLE 500",
  ],
  ...["MAXAGE 500", "NOT-TYPE pubsub", "TYPE primary", "USER default NOT-ID 9999 9998"],
];

async function replies(port: number): Promise<unknown[]> {
  using client = await connect(port), a = await connect(port), b = await connect(port);
  await a.pipeline(["CLIENT SETNAME a", "SELECT 3", "CLIENT SETINFO LIB-NAME x"].map(wordsOf));
  await b.pipeline(
    ["CLIENT SETNAME b", "CLIENT NO-TOUCH ON", "CLIENT SETINFO LIB-VER 2"].map(wordsOf),
  );
  await client.command("CLIENT", "SETNAME", "asker");
  const ask = async (call: string) => plain(await client.command(...wordsOf(call)));
  const all: unknown[] = [];
  for (const call of CALLS) all.push([call, await ask(call)]);
  for (const filter of FILTERS) {
    all.push([filter, String(await ask(`CLIENT LIST ${filter}`)).match(/ name=\w+/g)?.sort()]);
  }
  return [
    ...all,
    await ask("CLIENT KILL DB 3 NAME b"),
    await ask("CLIENT KILL NOT-NAME a FLAGS T"),
  ];
}

Deno.test({
  name: "Valkey's additions have the replies of valkey-server",
  ...needsReference("valkey"),
  async fn() {
    await using valkey = await startReference({ reference: "valkey" });
    await using mayfly = await startServer({ workers: 2 });
    assert.deepEqual(await replies(mayfly.port), await replies(valkey.port));
  },
});
