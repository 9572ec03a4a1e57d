// The switch that disables runtime internals: every file checks it, and the results stay the same.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { ROOT } from "../../support/servers/serve_task.ts";

const FOLDER = `${ROOT}src/runtime/`;

/** Tells which short ways are taken, and what the functions give. */
const PROGRAM = `
  const of = (name) => import(${JSON.stringify(pathToFileURL(FOLDER).href)} + name + ".ts");
  const { runtimeCore } = await of("core"), { hasFastPath } = await of("response_parts");
  const { asciiText, utf8Text } = await of("byte_text"), { quickResponse } = await of("response_parts");
  const { headerOf, wholeText } = await of("request_parts");
  const { zstdCompressInto, zstdDecompressInto } = await of("zstd_contexts");
  const bytes = new TextEncoder().encode("\ufeffab€"), cut = bytes.subarray(0, bytes.length - 1);
  const plain = new TextEncoder().encode("mayfly ".repeat(100)), frame = new Uint8Array(700);
  const count = zstdCompressInto(plain, frame), back = new Uint8Array(701);
  let asked = null;
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
    const text = wholeText(request, 3);
    asked = { header: headerOf(request, "x-a"), isWhole: text !== null, text: text ?? await request.text() };
    return quickResponse("é", [["content-type", "a/b"], ["x-b", "2"]]);
  });
  const url = "http://127.0.0.1:" + server.addr.port;
  const answer = await fetch(url, { method: "POST", body: "abc", headers: { "x-a": "1" } });
  const { isWhole, ...request } = asked;
  const given = {
    texts: [asciiText(bytes, 3, 5), utf8Text(bytes, 0, bytes.length), utf8Text(cut, 3, cut.length)],
    zstd: [count > 0 && count < 100, zstdDecompressInto(frame.subarray(0, count), back)],
    request,
    answer: [answer.headers.get("content-type"), answer.headers.get("x-b"), await answer.text()],
  };
  await server.shutdown();
  console.log(JSON.stringify({ ways: [runtimeCore !== null, hasFastPath, isWhole], given }));
`;

const GIVEN = {
  texts: ["ab", "\ufeffab€", "ab\ufffd"],
  zstd: [true, 700],
  request: { header: "1", text: "abc" },
  answer: ["a/b", "2", "é"],
};

/** Makes a runtime that has none of it, as another version, or the one of the compiled executable, may be. */
const WITHOUT = `
  const { Buffer } = await import("node:buffer"), { default: process } = await import("node:process");
  delete Buffer.prototype.latin1Slice;
  process.binding = undefined;
  delete Deno[Deno.internal].core;
  Object.getOwnPropertySymbols = () => [];
`;

async function run(value: string, before = ""): Promise<{ ways: boolean[]; given: unknown }> {
  const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-check", before + PROGRAM],
    env: { MAYFLY_PUBLIC_RUNTIME: value },
  }).output();
  const text = new TextDecoder().decode(stdout);
  assert.notEqual(text, "", new TextDecoder().decode(stderr));
  return JSON.parse(text);
}

Deno.test("MAYFLY_PUBLIC_RUNTIME=yes disables all runtime internals, with the same results", async () => {
  const short = await run("no"), long = await run("yes");
  assert.deepEqual(short.ways, [true, true, true], "this runtime is not as it was known");
  assert.deepEqual(long.ways, [false, false, false]);
  assert.deepEqual(short.given, GIVEN);
  assert.deepEqual(long.given, GIVEN);
});

Deno.test("a runtime that lacks the internals falls back to the public API", async () => {
  const without = await run("", WITHOUT);
  assert.deepEqual(without.ways, [false, false, false]);
  assert.deepEqual(without.given, GIVEN);
});

Deno.test("every file that uses runtime internals checks the switch, directly or indirectly", () => {
  const texts = new Map(
    [...Deno.readDirSync(FOLDER)].filter(({ isFile }) => isFile).map((
      { name },
    ) => [name, Deno.readTextFileSync(FOLDER + name)]),
  );
  const asks = (name: string): boolean => {
    const text = texts.get(name)!;
    return text.includes("isPublicOnly") || text.includes("runtimeCore");
  };
  assert.ok(texts.size > 5);
  const usePublicFunctionsOnly = [
    "deno_version.ts",
    "version_rank.ts",
    "environment.ts",
    "fallbacks.ts",
    "hash_seed.ts",
    "pacing.ts",
    "shared_lock.ts",
    "shared_text.ts",
    "platform.ts",
    "quiet_close.ts",
    "seqlock.ts",
    "kept_classes.ts",
    "id_map.ts",
    "sleep.ts",
    "backoff.ts",
    "second_timer.ts",
    "file_errors.ts",
    "file_replacement.ts",
    "stopwatch.ts",
    "runtime_work.ts",
    "memory_advice.ts",
    "heap_release.ts",
    "received_bytes.ts",
    "file_table.ts",
    "late_import.ts",
    "outgoing_socket.ts",
    "tcp_state.ts",
    "streamed_blob.ts",
    "tcp_connect.ts",
    "span_redaction.ts",
    "exit_deadline.ts",
    "port_binding.ts",
    "adapter.ts",
    "http_handlers.ts",
    "file_locks.ts",
    "runtime_name.ts",
    "trial_allocation.ts",
    "tls_writes.ts",
    "sequential_file.ts",
  ];
  for (const name of texts.keys()) {
    assert.ok(asks(name) || usePublicFunctionsOnly.includes(name), name);
  }
});
