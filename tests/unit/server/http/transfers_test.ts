// Stalled uploads and downloads, and the waits of requests before their response.
import assert from "node:assert/strict";
import { COUNTER, createMetricsMemory, WorkerMetrics } from "../../../../src/telemetry/metrics.ts";
import type { ValueSource } from "../../../../src/protocol/reply_buffer.ts";
import { Downloads, sourceBytes, sourcePieces } from "../../../../src/server/http/downloads.ts";
import { Uploads } from "../../../../src/server/http/uploads.ts";
import { CountedTurns } from "../../../support/engine/counted_turns.ts";
import { HttpPath } from "../../../support/engine/http_path.ts";
import { START_MS } from "../../../support/stopped_clock.ts";
import { until } from "../../../support/polling.ts";

const counters = () => new WorkerMetrics(createMetricsMemory(1), 0).counters;

function uploadsOf(bytesMax: number, cells = counters(), turns = new CountedTurns()) {
  return new Uploads({
    counters: cells,
    turns,
    bytesMax: () => bytesMax,
  });
}

/** A request whose body gives a piece and then nothing more. */
function stalledRequest(headers: Record<string, string> = {}): Request {
  const body = new ReadableStream<Uint8Array>({
    start: (controller) => controller.enqueue(new Uint8Array(10)),
  });
  return new Request("http://h/", { method: "PUT", body, headers });
}

class TestSource implements ValueSource {
  releases = 0;

  constructor(readonly lengthBytes: number) {}

  piece(offset: number, bytesMax: number): Uint8Array {
    return new Uint8Array(Math.min(bytesMax, this.lengthBytes - offset, 1000)).fill(offset & 255);
  }

  release(): void {
    this.releases++;
  }
}

Deno.test("Uploads aborts a stalled body, short or long, and releases its bytes", async () => {
  const cells = counters(), uploads = uploadsOf(2 ** 20, cells);
  for (const headers of [{}, { "content-length": "100" }, { "content-length": "100000" }]) {
    const coming = uploads.read(stalledRequest(headers as Record<string, string>), 2 ** 20);
    let failure: unknown = null;
    void coming.then((each) => failure = each);
    for (let i = 0; i < 2; i++) {
      await new Promise((resolve) => setTimeout(resolve, 5));
      assert.equal(failure, null, "before its time");
      uploads.sweep(2);
    }
    uploads.sweep(2);
    assert.equal(await coming, "body-timeout");
    assert.equal(cells[COUNTER.inputBytesNow], 0);
  }
});

Deno.test("Uploads rejects oversized bodies, by their header or while they arrive", async () => {
  const turns = new CountedTurns(), uploads = uploadsOf(2 ** 30, counters(), turns);
  const sized = new Request("http://h/", {
    method: "PUT",
    body: "x",
    headers: { "content-length": "101" },
  });
  assert.equal(await uploads.read(sized, 100), "body-too-large");
  const endless = () =>
    new Request("http://h/", {
      method: "PUT",
      body: new ReadableStream({ pull: (controller) => controller.enqueue(new Uint8Array(1000)) }),
    });
  assert.equal(await uploads.read(endless(), 100_000), "body-too-large");
  assert.equal(turns.count, 100, "one turn after each piece that was taken");
  assert.equal(await uploadsOf(0).read(endless(), 10_000_000), "unavailable");
  const whole = new Request("http://h/", { method: "PUT", body: new Uint8Array(100_000).fill(7) });
  const bytes = await uploads.read(whole, 100_000);
  assert.ok(bytes instanceof Uint8Array && bytes.length === 100_000 && bytes.every((b) => b === 7));
});

Deno.test("Downloads releases a source once, whether it is finished, cancelled or stalled", async () => {
  const cells = counters(), turns = new CountedTurns(), downloads = new Downloads(cells, turns);
  const open = () => {
    const source = new TestSource(5000);
    return { source, stream: downloads.stream(sourcePieces(source), () => source.release()) };
  };
  const read = open();
  assert.equal((await new Response(read.stream).bytes()).length, 5000);
  assert.equal(read.source.releases, 1);
  assert.equal(cells[COUNTER.bytesOut], 5000);
  assert.ok(turns.count >= 5, `${turns.count} turns between pieces of 1,000 bytes`);
  const left = open();
  await left.stream.cancel();
  assert.equal(left.source.releases, 1);
  const stalled = open(), reader = stalled.stream.getReader();
  await reader.read();
  downloads.sweep(60_000);
  assert.equal(stalled.source.releases, 0);
  downloads.sweep(0);
  assert.equal(stalled.source.releases, 1);
  await assert.rejects(async () => {
    for (;;) if ((await reader.read()).done) return;
  }, /not read/);
  downloads.sweep(0);
  assert.deepEqual(
    [read.source.releases, left.source.releases, stalled.source.releases],
    [1, 1, 1],
  );
  const bytes = new TestSource(2500);
  assert.equal(sourceBytes(bytes).length, 2500);
  assert.equal(bytes.releases, 1);
});

Deno.test("pieces of large bodies are freed once they were copied or sent", async () => {
  const pieces = Array.from({ length: 3 }, () => new Uint8Array(50_000).fill(7));
  const body = ReadableStream.from(pieces.slice());
  const request = new Request("http://h/", { method: "PUT", body });
  const bytes = await uploadsOf(2 ** 20).read(request, 2 ** 20);
  assert.ok(bytes instanceof Uint8Array && bytes.length === 150_000 && bytes.every((b) => b === 7));
  assert.deepEqual(pieces.map((piece) => piece.length), [0, 0, 0]);

  const lengths = async (isSentAtOnce: boolean) => {
    const given: Uint8Array[] = [];
    const downloads = new Downloads(counters(), new CountedTurns());
    downloads.isSentAtOnce = isSentAtOnce;
    const body = downloads.stream(sourcePieces(new TestSource(4000)), () => {});
    for await (const piece of body) given.push(piece);
    return given.map((piece) => piece.length);
  };
  // The last one may still be on its way to the runtime.
  assert.deepEqual(await lengths(true), [0, 0, 0, 1000]);
  assert.deepEqual(await lengths(false), [1000, 1000, 1000, 1000]);
});

/** A log that says of each place in turn when it is on disk. */
class TestGate {
  begins = 0;
  waits = 0;
  tell: (isKept: boolean) => void = () => {};
  isLost = false;

  begin(): void {
    this.begins++;
  }

  judge(): number | null {
    return this.isLost ? NaN : 7;
  }

  until(): Promise<boolean> {
    this.waits++;
    return new Promise((resolve) => this.tell = resolve);
  }
}

const REQUESTS: readonly [method: string, path: string, body?: string][] = [
  ["POST", "/put", '{"key":"a","value":"1"}'],
  ["GET", "/get?key=a"],
  ["PUT", "/v1/keys/a", "1"],
  ["GET", "/v1/keys/a"],
  ["HEAD", "/v1/keys/a"],
  ["DELETE", "/v1/keys/a"],
  ["GET", "/v1/keys"],
  ["POST", "/v1/mset", '{"entries":[{"key":"a","value":"1"}]}'],
  ["POST", "/v1/mset", '{"entries":[{"key":"a","value":"1","ttl":5}]}'],
  ["POST", "/v1/mget", '{"keys":["a"]}'],
  ["POST", "/v1/delete", '{"keys":["a"]}'],
  ["POST", "/v1/command", '["SET","a","1"]'],
  ["POST", "/v1/command", '[["SET","a","1"],["GET","a"]]'],
  ["GET", "/stats"],
];

Deno.test("no route replies before its writes are in the WAL, or after a WAL failure", async () => {
  const gate = new TestGate(), http = new HttpPath({ server: { gate } });
  const json = { "content-type": "application/json" };
  for (const [method, path, body] of REQUESTS) {
    const before = gate.waits;
    let answer: Response | null = null;
    const init = { method, headers: json, ...body === undefined ? {} : { body } };
    const coming = http.request(path, init).then((each) => answer = each);
    await until("the request waits", () => gate.waits > before);
    assert.equal(gate.waits, before + 1, `${method} ${path} waits once`);
    await new Promise((resolve) => setTimeout(resolve, 2));
    assert.equal(answer, null, `${method} ${path} was answered too early`);
    // On a busy machine the first of two commands may have had its turn, and the second one waits for itself.
    for (let i = 0; i < 5000 && answer === null; i++) {
      gate.tell(true);
      await new Promise((r) => setTimeout(r, 1));
    }
    assert.ok((await coming).status < 300, `${method} ${path}`);
    await answer!.body?.cancel();

    const told = gate.waits, unknown = http.request(path, init);
    await until("the request waits", () => gate.waits > told);
    gate.tell(false);
    assert.equal((await unknown).status, 500, `${method} ${path}`);
    gate.isLost = true;
    const lost = await http.request(path, init);
    assert.match(await lost.text(), method === "HEAD" ? /^/ : /outcome-unknown/);
    assert.equal(lost.status, 500, `${method} ${path}`);
    gate.isLost = false;
  }
});

Deno.test("a list of commands with a blocked one waits for the WAL position of its earlier writes", async () => {
  const gate = new TestGate(), http = new HttpPath({ server: { gate } });
  http.services.settings.pause(START_MS + 60_000, true);
  let answer: Response | null = null;
  const commands = [["GET", "a"], ["SET", "a", "1"], ["GET", "a"]];
  const coming = http.post("/v1/command", commands).then((each) => answer = each);
  await until("the request waits", () => gate.waits > 0);
  gate.tell(true);
  http.path.replies("CLIENT UNPAUSE\r\n");
  for (let i = 0; i < 5000 && gate.waits < 2; i++) {
    await new Promise((r) => setTimeout(r, 1));
    if (gate.waits === 1) gate.tell(true);
  }
  for (let i = 0; i < 5000 && answer === null; i++) {
    gate.tell(true);
    await new Promise((r) => setTimeout(r, 1));
  }
  assert.deepEqual(await (await coming).json(), [
    { result: null },
    { result: "OK" },
    { result: "1" },
  ]);
  assert.ok(gate.waits >= 2 && gate.begins === gate.waits, `${gate.begins} ${gate.waits}`);
});
