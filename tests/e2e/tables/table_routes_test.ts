// suite: long
// The routes of /v1/tables.
import assert from "node:assert/strict";
import { type Table, tableFromIPC } from "apache-arrow";
import {
  RowsResult,
  TablesResult,
  TableStatus,
} from "../../../src/server/http/tables/table_schemas.ts";
import { ids, writeParquet } from "../../support/data/parquet_files.ts";
import {
  BY_ID,
  loadColumns,
  nightFile,
  table,
  tableFilesIn,
} from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const ARROW = { accept: "application/vnd.apache.arrow.stream" };
const ROWS = "/users/rows";

type Headers = Record<string, string>;

/** Posts the body if there is one. A string is sent as it is. */
function request(
  { httpPort }: RunningServer,
  path: string,
  body?: unknown,
  headers: Headers = {},
): Promise<Response> {
  return fetch(`http://127.0.0.1:${httpPort}/v1/tables${path}`, {
    headers: { "content-type": "application/json", ...headers },
    redirect: "manual",
    ...body !== undefined &&
      { method: "POST", body: typeof body === "string" ? body : JSON.stringify(body) },
  });
}

// deno-lint-ignore no-explicit-any
async function jsonOf(...args: Parameters<typeof request>): Promise<any> {
  const response = await request(...args);
  const body = await response.json();
  assert.equal(response.status, 200, JSON.stringify(body));
  return body;
}

async function arrowOf(
  server: RunningServer,
  body: unknown,
): Promise<Table> {
  const response = await request(server, ROWS, body, ARROW);
  assert.equal(response.headers.get("content-type"), ARROW.accept);
  return tableFromIPC(await response.bytes());
}

/** Returns the status and the problem's detail. */
async function failureOf(...args: Parameters<typeof request>): Promise<string> {
  const response = await request(...args);
  return `${response.status} ${(await response.json()).detail}`;
}

Deno.test("JSON keeps 64-bit integers, NaN and bytes, and names the version and the statuses", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const columns = {
    id: [2n ** 62n + 1n, 2n ** 62n, -5n],
    count: [2n ** 63n - 1n, null, 1n],
    score: Float32Array.of(NaN, -Infinity, 0.1),
    raw: [Uint8Array.of(255, 0), null, Uint8Array.of(104)],
    text: ["_status", 'é"', null],
    after: [2n, 0n, null],
  };
  await loadColumns(0, server, folder, columns, "--version", "7");
  const body = await jsonOf(
    server,
    ROWS,
    '{"ids":[9,4611686018427387905,"4611686018427387904",-5,3]}',
  );
  assert.deepEqual(RowsResult.strict().parse(body), {
    rows: [
      null,
      {
        count: "9223372036854775807",
        score: "nan",
        raw: { base64: "/wA=" },
        text: "_status",
        after: 2,
      },
      { count: null, score: "-inf", raw: null, text: 'é"', after: 0 },
      { count: 1, score: 0.1, raw: "h", text: null, after: null },
      null,
    ],
    version: 7,
    statuses: [0, 1, 1, 1, 0],
  });
  assert.deepEqual(await jsonOf(server, ROWS, { ids: [] }), { rows: [], version: 7, statuses: [] });
  await loadColumns(0, server, folder, { ...columns, after: [4n, 4n, 4n] });
  for (const [version, after] of [[7, null], [8, 4], [undefined, 4]]) {
    assert.deepEqual(await jsonOf(server, ROWS, { ids: [-5], columns: ["after", "id"], version }), {
      rows: [{ after, id: -5 }],
      version: version ?? 8,
      statuses: [1],
    });
  }
});

Deno.test("IDs have one part for each column of the key", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const columns = { shop: ["a", "Łódź"], id: [1n, 2n], price: [1.5, 2.5] };
  await loadColumns(0, server, folder, columns, "--key", "shop,id");
  const body = { ids: [["Łódź", 2], [{ base64: "YQ==" }, "1"], ["a", 2]] };
  assert.deepEqual((await jsonOf(server, ROWS, body)).rows, [{ price: 2.5 }, { price: 1.5 }, null]);
  assert.deepEqual([...(await arrowOf(server, body)).getChild("_status")!], [1, 1, 0]);
  for (const headers of [{}, ARROW]) {
    for (const wrong of [["a", 1], [["a", 1, "a", 1]], ["a"], [["a", 1], ["a"]], [[]]]) {
      assert.match(await failureOf(server, ROWS, { ids: wrong }, headers), /^400 /);
    }
  }
});

Deno.test("live columns have their statuses", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const live = ["--live", "user:{id}", "--live-columns", "clicks:int64"];
  await loadColumns(0, server, folder, { id: [1n, 2n], x: [1.5, 2.5] }, ...live);
  await ask(server, "HSET", "user:2", "clicks", "many");
  await ask(server, "HSET", "user:3", "clicks", "4");
  assert.deepEqual(await jsonOf(server, ROWS, { ids: [1, 2, 3, 4] }), {
    rows: [
      { x: 1.5, clicks: null, _status: 1 },
      { x: 2.5, clicks: null, _status: 2 },
      { x: null, clicks: 4, _status: 0 },
      null,
    ],
    version: 1,
    statuses: [1, 2, 0, 0],
  });
});

Deno.test("Accept selects Arrow, and long replies of both kinds arrive whole", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  await table(0, server, "load", "users", nightFile(folder, 3, 20_000, 100), ...BY_ID);
  const body = { ids: ids(0, 20_001).map(Number) };
  const rows = await arrowOf(server, body);
  assert.deepEqual([rows.numRows, rows.schema.metadata.get("mayfly.version")], [20_001, "1"]);
  assert.deepEqual(rows.getChild("text")!.get(19_999).trim(), "19999/3");
  const json = await jsonOf(server, ROWS, body);
  assert.deepEqual(
    [json.rows[19_999].text.trim(), json.statuses.lastIndexOf(1)],
    ["19999/3", 19_999],
  );
  assert.match(
    await failureOf(server, ROWS, { ids: body.ids.map((id) => [id, id]) }, ARROW),
    /^400 /,
  );
  const accepts = {
    "*/*": "application/json",
    [`application/json;q=0.5, ${ARROW.accept}`]: ARROW.accept,
    [`${ARROW.accept};q=0.5, application/json`]: "application/json",
    [`${ARROW.accept};q=0`]: "application/json",
  };
  for (const [accept, type] of Object.entries(accepts)) {
    const response = await request(server, ROWS, { ids: [1] }, { accept });
    await response.bytes();
    assert.equal(response.headers.get("content-type"), type, accept);
  }
  await ask(server, "CONFIG", "SET", "client-output-bytes-max", "1mb");
  for (const headers of [{}, ARROW]) {
    assert.match(await failureOf(server, ROWS, body, headers), /^507 /);
  }
  await untilReply(server, /clients_output_buffer_bytes:\d{1,5}\r/, "INFO", "clients");
});

Deno.test("each failure has its status", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({ flags: data.flags("never") });
  await loadColumns(0, server, folder, { id: [1n], x: [1.5] });
  const cases: [string, unknown, RegExp][] = [
    ["/other/rows", { ids: [1] }, /^404 .*no such table/],
    ["/other", undefined, /^404 .*no such table/],
    ["/rows", undefined, /^404 .*no such table 'rows'/],
    [`${ROWS}?db=1`, { ids: [1] }, /^404 /],
    [ROWS, { ids: [1], version: 2 }, /^404 .*no version 2/],
    ["/a%20b/rows", { ids: [1] }, /^400 a table's name/],
    ["/a%/rows", { ids: [1] }, /^400 a table's name/],
    ["/", undefined, /^400 a table's name/],
    [ROWS, undefined, /^405 /],
    [ROWS, "{", /^400 the body is not valid JSON/],
    [ROWS, "null", /^400 /],
    [ROWS, {}, /^400 ids/],
    [ROWS, { ids: [1], colums: ["x"] }, /^400 .*colums/],
    [ROWS, { ids: [1], version: 0 }, /^400 version/],
    [ROWS, { ids: [1], columns: [] }, /^400 columns/],
    [ROWS, { ids: [1], columns: ["x", 5] }, /^400 columns.1/],
    [ROWS, { ids: [1], columns: ["y"] }, /^400 .*no such column 'y'/],
    [ROWS, { ids: [1, null] }, /^400 ids.1/],
    [ROWS, { ids: [[]] }, /^400 ids.0: the list is empty/],
    [ROWS, { ids: [[[1]]] }, /^400 ids.0/],
    [ROWS, { ids: [1.5] }, /^400 .*no integer/],
    [ROWS, '{"ids":[9223372036854775808]}', /^400 .*no integer/],
  ];
  for (const headers of [{}, ARROW]) {
    for (const [path, body, expected] of cases) {
      assert.match(await failureOf(server, path, body, headers), expected, JSON.stringify(body));
    }
  }
  assert.match(
    await failureOf(server, ROWS, { ids: [1] }, { "content-type": "text/plain" }),
    /^415 /,
  );
  const [fileName] = tableFilesIn(data);
  await loadColumns(0, server, folder, { id: [1n], x: [1.5] });
  Deno.truncateSync(`${data.path}/${fileName}`, 10);
  await untilReply(server, /resident,0,.*resident,1/, "TABLE.INFO", "users");
  assert.match(await failureOf(server, ROWS, { ids: [1], version: 1 }), /^500 .*cannot be read/);
  assert.equal((await jsonOf(server, "/users")).versions[0].bad_pages, 1);
});

Deno.test("the status routes follow the OpenAPI document, the database and the permissions", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  assert.deepEqual(await jsonOf(server, ""), { tables: [] });
  const path = writeParquet(folder, "t.parquet", { id: [1n], x: [1.5] });
  for (const name of ["users", "items"]) await table(0, server, "load", name, path, ...BY_ID);
  await table(0, server, "load", "third", path, ...BY_ID, "--db", "3");
  const status = await jsonOf(server, "/users");
  assert.deepEqual(TableStatus.parse(status), status);
  assert.deepEqual([status.served, status.versions[0].rows], [1, 1]);
  const namesOf = async (query: string, headers: Headers = {}): Promise<string[]> =>
    TablesResult.parse(await jsonOf(server, query, undefined, headers)).tables
      .map((each) => "error" in each ? `${each.name} ${each.error.split(" ")[0]}` : each.name);
  assert.deepEqual([await namesOf(""), await namesOf("?db=3")], [["items", "users"], ["third"]]);
  assert.deepEqual((await jsonOf(server, "/third/rows?db=3", { ids: [1] })).rows, [{ x: 1.5 }]);

  await ask(server, "ACL", "SETUSER", "reader", "on", ">pw", "+table.get", "%R~users");
  const reader = { authorization: `Basic ${btoa("reader:pw")}` };
  assert.deepEqual((await jsonOf(server, ROWS, { ids: [1] }, reader)).statuses, [1]);
  for (const headers of [reader, { ...reader, ...ARROW }]) {
    assert.match(await failureOf(server, "/items/rows", { ids: [1] }, headers), /^403 /);
  }
  for (const each of ["", "/users"]) {
    assert.match(await failureOf(server, each, undefined, reader), /^403 /);
  }
  await ask(server, "ACL", "SETUSER", "reader", "+table.info", "+table.list");
  assert.deepEqual(await namesOf("", reader), ["items NOPERM", "users"]);

  const { paths } = await (await fetch(`http://127.0.0.1:${server.httpPort}/openapi.json`)).json();
  const { content } = paths["/v1/tables/{name}/rows"].post.responses[200];
  assert.deepEqual(Object.keys(content), ["application/json", ARROW.accept]);
});

Deno.test("every node of a cluster answers without a redirect", needs("nats-server"), async () => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const [first] = await cluster.addPair();
  await cluster.primary([await cluster.add("--cluster-group", "2")]);
  assert.equal((await runHere("cluster", "add-group", "2", "-p", `${first.port}`)).error, "");
  await table(0, first, "load", "users", nightFile(folder, 1, 5000), ...BY_ID);
  const body = { ids: ids(0, 5001).map(Number), columns: ["night"] };
  for (const node of cluster.nodes) {
    const { rows, statuses } = await jsonOf(node, ROWS, body);
    assert.deepEqual([rows[4999], statuses.indexOf(0)], [{ night: 1 }, 5000]);
    assert.equal((await arrowOf(node, body)).getChild("night")!.nullCount, 1);
    assert.equal((await jsonOf(node, "")).tables[0].versions[0].rows, 5000);
    assert.match(await failureOf(node, "/other/rows", body), /^404 /);
  }
});
