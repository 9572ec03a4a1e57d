// suite: long
// After a restart from the WAL or from a snapshot, a server gives the replies that it gave before.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { EngineClient, errorOf } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { StoreAccess } from "../../support/store/store_access.ts";
import { stateOf } from "../../support/store/store_state.ts";
import { RING_BYTES } from "./restarts.ts";

/** Commands are separated by semicolons. `<n>` stands for n bytes, and `~` for a space. */
interface Scenario {
  readonly writes: string;
  readonly reads: string;
  readonly compressMinBytes?: number;
}

function times(count: number, textOf: (i: number) => string): string {
  return Array.from({ length: count }, (_, i) => textOf(i)).join(" ");
}

function library(name: string): string {
  return `FUNCTION LOAD #!lua~name=${name}\nredis.register_function('${name}',function()~return~1~end)`;
}

const SCENARIOS: Record<string, Scenario> = {
  "edited strings": {
    writes: `SET gone v; FLUSHALL; SET a <20000> EX 99; SETRANGE a 7 x; APPEND a <9>;
      SET b <400000> EX 99; APPEND b <100000>; SETRANGE b 600000 x; SET c <2000000>; SET d <9000>`,
    reads: "STRLEN a; PTTL b; DBSIZE; MEMORY USAGE d",
  },
  "compressed strings": {
    writes:
      "SET a <30000> EX 99; SET b <30000>; SETRANGE b 7 x; APPEND b y; COPY a c; SET d <1200000>",
    reads: "GET a; GET b; GET c; MEMORY USAGE a",
    compressMinBytes: 1024,
  },
  "renamed values": {
    writes: `SET a <70000> EX 99; HSET b f <70000>; RPUSH c <70000>; SET d <600000>; SET a2 old;
      RENAME a a2; RENAME b b2; RENAME c c2; RENAME d d2; MOVE b2 1`,
    reads: "EXISTS a b c d; PTTL a2",
  },
  "long elements": {
    writes: `HSET h a <3000> b <500000> <20000> v c v d v; HDEL h c; HEXPIRE h 99 FIELDS 1 d;
      RPUSH l a <20000> <500000> b c; LPOP l; LINSERT l BEFORE c x; SADD s a b <20000>; SREM s a;
      ZADD z 1 ab 1 a 1 b 2 <20000>; ZREM z b; XADD x 1-1 f <500000>`,
    reads: "HLEN h; LLEN l; SCARD s; ZCARD z; XLEN x",
  },
  "many elements": {
    writes: `RPUSH l ${times(1500, (i) => `${i}<200>`)}; ZADD z ${
      times(1500, (i) => `${i % 3} ${i}<200>`)
    };
      ${
        times(300, (i) => `XADD x 1-${i} f <1000>; HSET h${i} f v g <${i}>;`)
      } HEXPIRE h1 99 FIELDS 1 f`,
    reads: "LINDEX l 1400; ZRANGE z 700 702; XINFO STREAM x",
  },
  "consumer groups": {
    writes: `${times(5, (i) => `XADD x 1-${i} f v;`)} XGROUP CREATE x g 0; XGROUP CREATE x gone 0;
      XREADGROUP GROUP g a COUNT 3 STREAMS x >; XREADGROUP GROUP g b COUNT 1 STREAMS x >;
      XACK x g 1-0; XGROUP DELCONSUMER x g b; XGROUP DESTROY x gone; XCLAIM x g c 0 1-1; XDEL x 1-4;
      XTRIM x MAXLEN 2; XSETID x 5-5; XADD x 6-6 f v`,
    reads: "XINFO GROUPS x; XINFO CONSUMERS x g; XPENDING x g - + 9; XRANGE x - +",
  },
  "idempotent producers": {
    writes: `XADD x IDMP p old * f v; XCFGSET x IDMP-MAXSIZE 2; ${
      times(4, (i) => `XADD x IDMP p m${i} * f v;`)
    } XLEN x`,
    reads: "XINFO STREAM x",
  },
  "documents": {
    writes: `JSON.SET a $ {"n":1,"t":"<5000>"}; JSON.SET b $ {"n":1,"t":"<500000>"}; EXPIRE a 99;
      JSON.NUMINCRBY a $.n 1; SET other v; JSON.NUMINCRBY a $.n 1; JSON.SET b $.n 7; RENAME b c`,
    reads: "JSON.GET a $.n; JSON.GET c $.n; TYPE c",
  },
  "libraries and indexes": {
    writes: `${library("kept")}; ${library("gone")}; FUNCTION DELETE gone;
      FT.CREATE kept SCHEMA f TAG; FT.CREATE gone SCHEMA f TAG; FT.DROPINDEX gone`,
    reads: "FUNCTION LIST WITHCODE; FT._LIST",
  },
  "an index whose name is that of a key in a compacted transaction": {
    writes: `SET from <400000>; MULTI; FT.CREATE k SCHEMA f TAG; ${
      times(14, () => "COPY from k REPLACE;")
    } EXEC`,
    reads: "FT._LIST",
  },
  "an effect with many fields in a compacted transaction": {
    writes: `RPUSH from <400000>; HSET h f v; MULTI;
      HSET h ${times(20, (i) => `f${i} v`)};
      ${times(14, () => "COPY from k REPLACE;")} EXEC`,
    reads: "HLEN h",
  },
  "a transaction that exceeds the ring": {
    writes: `MULTI; ${times(300, (i) => `SET k${i} <7000>;`)} EXEC; MSET ${
      times(60, (i) => `m${i} <7000>`)
    }`,
    reads: "DBSIZE",
  },
};

async function run(client: EngineClient, script: string): Promise<unknown[]> {
  const expand = (word: string): string =>
    word.replaceAll("~", " ").replace(
      /<(\d+)>/g,
      (_, count) => "".padEnd(Number(count), "abcdefg"),
    );
  const replies = await client.pipeline(
    script.split(";").map((line) => line.trim().split(" ").map(expand)),
  );
  assert.deepEqual(replies.flat().filter(errorOf), []);
  return replies;
}

for (const [name, { writes, reads, compressMinBytes = 0 }] of Object.entries(SCENARIOS)) {
  Deno.test(`a restart keeps ${name}`, async () => {
    const flags = ["--maxmemory", "32mb", "--compress-min-bytes", `${compressMinBytes}`];
    const before = new LoggedPath(flags, RING_BYTES, undefined, null, { hasIndexMemory: true });
    const client = new EngineClient(before.path.engine, () => before.write());
    await run(client, writes);
    const replies = await run(client, reads);
    const { state } = before;
    before.sync();
    for (const source of ["WAL", "snapshot"]) {
      if (source === "snapshot") before.compact();
      const after = new EnginePath(null, flags, { clock: before.path.clock, hasIndexMemory: true });
      const loader = new EntryLoader(
        after.engine.store,
        1024,
        undefined,
        compressMinBytes,
        2 ** 20,
      );
      const result = recover(before.disk, loader);
      if ("error" in result) assert.fail(result.error);
      assert.ok(stateOf(new StoreAccess(after.memory), null) === state, source);
      assert.deepEqual(await run(new EngineClient(after.engine), reads), replies);
    }
  });
}
