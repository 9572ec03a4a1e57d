// Which requests and answers the proxy admits, and the ID that each client finds in a shared answer.
import assert from "node:assert/strict";
import { ChoiceOutput } from "../../../src/proxy/apis/choice_output.ts";
import type { AnswerShape } from "../../../src/proxy/apis/api.ts";
import {
  endpointFinder,
  isAllowed,
  isInference,
  pathReason,
} from "../../../src/proxy/apis/endpoints.ts";
import { classify, fieldsOf } from "../../../src/proxy/apis/request_kind.ts";
import { findId, replaceId } from "../../../src/proxy/content/answer_id.ts";
import { readShaped } from "../../../src/proxy/policy/shape_check.ts";

const encoder = new TextEncoder();

Deno.test("--proxy-allow-path admits only its method and path", () => {
  const cases: [rule: string, method: string, path: string, isAdmitted: boolean][] = [
    ["/files/*", "GET", "/v1/files/a", true],
    ["/files/*", "HEAD", "/v1/files/a", true],
    ["/files/*", "DELETE", "/v1/files/a", false],
    ["/files/*", "GET", "/v1/keys/a", false],
    ["/files/*", "GET", "/admin;/files/a", false],
    ["/", "GET", "/", true],
    ["/", "GET", "/admin/", false],
  ];
  for (const [rule, method, path, isAdmitted] of cases) {
    assert.equal(isAllowed({ method: "GET", path: rule }, method, path), isAdmitted, path);
  }
});

Deno.test("a request with an unreadable tool or without its form passes through", () => {
  const bypassOf = (path: string, json: string): unknown => {
    const body = encoder.encode(json);
    const endpoints = endpointFinder([], [])("POST", path);
    return classify(endpoints, { body, fields: fieldsOf(body) }, () => true).bypass;
  };
  const tools = '[{"type":"function","type":"web_search"}]';
  assert.equal(bypassOf("/v1/chat/completions", `{"messages":[1],"tools":${tools}}`), "stateful");
  assert.equal(bypassOf("/v1/audio/transcriptions", "{}"), "body");
});

Deno.test("media and streams are stored only if they are known to be whole", () => {
  const shape: AnswerShape = { isAnswer: () => true, mediaType: /^audio/, lastEvent: "done" };
  const read = (type: string, body: string, isCloseDelimited = false): unknown =>
    readShaped(
      shape,
      { status: 200, headers: [["content-type", type]], lengthBytes: Infinity, isCloseDelimited },
      encoder.encode(body),
      "",
    );
  const readEvents = (...events: string[]): unknown =>
    read("text/event-stream", events.map((data) => `data: ${data}\n\n`).join(""));
  assert.deepEqual(read("audio/wav", "RIFF"), {});
  assert.equal(read("audio/wav", ""), "incomplete");
  assert.equal(read("audio/wav", "RIFF", true), "unframed");
  assert.deepEqual(readEvents('{"type":"done"}', "[DONE]"), { type: "done" });
  assert.equal(readEvents('{"type":"delta"}'), "stream");
  assert.equal(readEvents('{"error":"lost"}', '{"type":"done"}'), "stream");
});

Deno.test("a client gets its own ID in the body and the headers of a stored answer", () => {
  const answer = (json: string, id: string): string[] => {
    const { headers, body } = replaceId(
      [["content-length", `${json.length}`], ["ce-id", "a"], ["etag", "e"]],
      encoder.encode(json),
      id,
    );
    return [body.map((part) => new TextDecoder().decode(part)).join(""), `${headers}`];
  };
  assert.deepEqual(answer('{"id":"a"}', "bb"), ['{"id":"bb"}', "content-length,11,ce-id,bb"]);
  assert.deepEqual(answer('{"id":"a"}', "a"), ['{"id":"a"}', "content-length,10,ce-id,a,etag,e"]);
  assert.deepEqual(answer("{}", "bb"), ["{}", "content-length,2,ce-id,a,etag,e"]);
  for (const text of ['{"id","a"}', '{x":1,"id":"a"}', '{"x":{"id":"a"}}']) {
    assert.equal(findId(encoder.encode(text)), "absent", text);
  }
});

Deno.test("the proxy does not advise caching a path that changes a conversation", () => {
  const reasons = ["/v1/chat", "/conversations/1/chat"].map((path) =>
    pathReason({ method: "POST", url: `http://model.invalid${path}`, headers: [] })
  );
  assert.deepEqual(reasons, ["path /chat", "path"]);
});

Deno.test("--proxy-other-paths no admits inference, but no path that only ends like it", () => {
  const root = "http://model.invalid";
  const cases = [
    ["POST", "/predict", true],
    ["POST", "/api/delete", false],
    ["GET", "/admin;/models", false],
  ] as const;
  for (const [method, path, isAdmitted] of cases) {
    assert.equal(isInference(method, root + path, root, false), isAdmitted, path);
  }
});

Deno.test("a deeply nested answer does not overflow the stack", () => {
  const output: ChoiceOutput = new ChoiceOutput(true);
  output.read({ content: JSON.parse("[".repeat(50_000) + "]".repeat(50_000)) });
  assert.ok(output.isEmpty);
});
