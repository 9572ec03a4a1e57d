// Answers that a retry needs to differ: malformed arguments of a function, and tokens that expire.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import fc from "../../support/seeded_fast_check.ts";
import { apiNamed } from "../../../src/proxy/apis/api_table.ts";
import { parseJson } from "../../../src/proxy/messages/json_spans.ts";
import { AnswerCheck } from "../../../src/proxy/policy/answer_check.ts";
import { TransientCheck } from "../../../src/proxy/recordings/transient_answers.ts";
import { INPUTS_MAX } from "../../../src/proxy/resources/proxy_limits.ts";

/** The name of an API, and a whole answer or the events of a stream. */
type Answer = readonly [api: string, body: object | unknown[]];
/** Returns an answer that calls a function with the pieces as its arguments. */
type Format = (pieces: string[], isCut: boolean) => Answer;

const CHAT: string = "OpenAI completions";
const RESPONSES: string = "OpenAI responses";
const MESSAGES: string = "Anthropic messages";
const COHERE: string = "Cohere chat";
const LONG: string = "x".repeat(5000);

function wireOf([, body]: Answer): { type: string; bytes: Uint8Array } {
  if (!Array.isArray(body)) {
    return { type: "application/json", bytes: Buffer.from(JSON.stringify(body)) };
  }
  const lines: string[] = body.map((each) =>
    `data: ${each === "[DONE]" ? each : JSON.stringify(each)}\n\n`
  );
  return { type: "text/event-stream", bytes: Buffer.from(lines.join("")) };
}

/** Also checks that the answer is complete, and would be recorded. */
function isSingleUse(answer: Answer): boolean {
  const api = apiNamed(answer[0]);
  const { type, bytes } = wireOf(answer);
  const check: AnswerCheck = new AnswerCheck(api, type);
  for (let at = 0; check.hasEvents && at < bytes.length; at += 7) {
    check.feed(bytes.subarray(at, at + 7));
  }
  assert.ok(check.hasEvents ? check.isStreamComplete() : check.isBodyComplete(bytes));
  const recording: TransientCheck = new TransientCheck(
    { api, isInference: true, isSequenced: false, usesOwnId: () => false },
    {
      status: 200,
      headers: [["content-type", type]],
      lengthBytes: Infinity,
      isCloseDelimited: true,
    },
  );
  assert.equal(recording.ofPiece(bytes) ?? recording.ofBody(bytes), null);
  return check.isSingleUse;
}

function call(text: unknown, fields: object = {}): object {
  return { id: "a", function: { name: "f", arguments: text }, ...fields };
}

function chat(message: object, isCut: boolean = false): Answer {
  const other: object = { message: { content: "a" }, finish_reason: "length" };
  return [CHAT, { choices: [other, { message, finish_reason: isCut ? "length" : "tool_calls" }] }];
}

function chatStream(deltas: object[], isCut: boolean = false): Answer {
  const end: object = { choices: [{ delta: {}, finish_reason: isCut ? "length" : "stop" }] };
  return [CHAT, [...deltas.map((delta) => ({ choices: [{ delta }] })), end, "[DONE]"]];
}

function response(output: object[], isCut: boolean = false): object {
  const details: object = { incomplete_details: { reason: "max_output_tokens" } };
  return isCut ? { status: "incomplete", ...details, output } : { status: "completed", output };
}

function responseStream(events: object[], output: object[], isCut: boolean): Answer {
  const type: string = isCut ? "response.incomplete" : "response.completed";
  const added: object = { type: "response.output_item.added", output_index: 0, item: item([]) };
  return [RESPONSES, [added, ...events, { type, response: response(output, isCut) }]];
}

function item(pieces: string[]): object {
  return { type: "function_call", name: "f", arguments: pieces.join("") };
}

function messageStream(events: object[], delta: object): Answer {
  return [MESSAGES, [...events, { type: "message_delta", delta }, { type: "message_stop" }]];
}

const FORMATS: Record<string, Format> = {
  "a chat": (pieces, isCut) =>
    chat({ tool_calls: [call("{}"), call(pieces.join("")), call("{}")] }, isCut),
  "a chat's function_call": (pieces, isCut) => chat({ function_call: item(pieces) }, isCut),
  "a chat's stream of two calls at once": (pieces, isCut) =>
    chatStream([
      { tool_calls: [call("", { index: 0 }), call("[", { index: 1 })] },
      ...pieces.map((text) => ({ tool_calls: [{ index: 0, function: { arguments: text } }] })),
      { tool_calls: [{ index: 1, function: { arguments: "]" } }] },
    ], isCut),
  "a stream that repeats the ID and name": (pieces, isCut) =>
    chatStream(["", ...pieces].map((text) => ({ tool_calls: [call(text, { index: 0 })] })), isCut),
  "a stream of calls with one index": (pieces, isCut) =>
    chatStream(
      [pieces.join(""), "{}"].map((text, i) => ({
        tool_calls: [call(text, { index: 0, id: `c${i}` })],
      })),
      isCut,
    ),
  "a stream of calls without index or ID": (pieces, isCut) =>
    chatStream(
      [{ tool_calls: [pieces.join(""), "{}"].map((text) => call(text, { id: "" })) }],
      isCut,
    ),
  "a stream of a function_call": (pieces, isCut) =>
    chatStream(
      [{ name: "f" }, ...pieces.map((text) => ({ arguments: text }))].map((each) => ({
        function_call: each,
      })),
      isCut,
    ),
  "a response": (pieces, isCut) => [RESPONSES, response([item(pieces), item(["{}"])], isCut)],
  "a response's deltas": (pieces, isCut) =>
    responseStream(
      pieces.map((delta) => ({
        type: "response.function_call_arguments.delta",
        output_index: 0,
        delta,
      })),
      [],
      isCut,
    ),
  "a response's finished arguments": (pieces, isCut) =>
    responseStream(
      [{ ...item(pieces), type: "response.function_call_arguments.done", output_index: 0 }],
      [],
      isCut,
    ),
  "a response's finished item": (pieces, isCut) =>
    responseStream(
      [{ type: "response.output_item.done", output_index: 0, item: item(pieces) }],
      [],
      isCut,
    ),
  "a response's last event": (pieces, isCut) => responseStream([], [item(pieces)], isCut),
  "Anthropic's stream": (pieces, isCut) =>
    messageStream([
      { type: "content_block_start", index: 1, content_block: { type: "tool_use", input: {} } },
      ...pieces.map((text) => ({
        index: 1,
        delta: { type: "input_json_delta", partial_json: text },
      })),
      { index: 2, delta: { type: "input_json_delta", partial_json: "{}" } },
    ], { stop_reason: isCut ? "max_tokens" : "tool_use" }),
  "Cohere's answer": (pieces, isCut) => [COHERE, {
    message: { tool_calls: [call(pieces.join(""))] },
    finish_reason: isCut ? "MAX_TOKENS" : "TOOL_CALL",
  }],
  "Cohere's stream": (pieces, isCut) => [COHERE, [
    ...["", ...pieces].map((text) => ({
      index: 0,
      delta: { message: { tool_calls: call(text) } },
    })),
    { index: 1, delta: { message: { tool_calls: call("{}") } } },
    { type: "message-end", delta: { finish_reason: isCut ? "MAX_TOKENS" : "TOOL_CALL" } },
  ]],
};

for (const [name, format] of Object.entries(FORMATS)) {
  Deno.test(`arguments must be empty, JSON or cut by the token limit in ${name}`, () => {
    for (const value of ["é", LONG]) {
      assert.ok(!isSingleUse(format(['{"a"', `:"${value}`, '"}'], false)));
      assert.ok(isSingleUse(format(['{"a"', `:"${value}`], false)));
      assert.ok(!isSingleUse(format(['{"a"', `:"${value}`], true)));
    }
    assert.ok(isSingleUse(format(["{}", "{}"], false)));
    assert.ok(!isSingleUse(format([], false)));
    const anyPieces = fc.tuple(fc.json(), fc.nat(20), fc.nat(2))
      .map(([json, at, lost]) => [json.slice(0, at), json.slice(at + lost)]);
    fc.assert(
      fc.property(anyPieces, (pieces) => {
        const text: string = pieces.join("");
        assert.equal(
          isSingleUse(format(pieces, false)),
          text !== "" && parseJson(text) === undefined,
        );
      }),
      { numRuns: 30 },
    );
  });
}

Deno.test("a call's fragments are joined even if each has a new ID", () => {
  for (const [end, expected] of [[":1}", false], [":1", true]] as const) {
    const deltas: object[] = ['{"a"', end]
      .map((text, i) => ({ tool_calls: [call(text, { index: 0, id: `c${i}` })] }));
    assert.equal(isSingleUse(chatStream(deltas)), expected);
  }
});

Deno.test("objects, and the plain text of other tools, are no malformed arguments", () => {
  for (const text of ["a b", LONG]) {
    const custom: object = { index: 0, type: "custom", custom: { name: "f", input: text } };
    const answers: Answer[] = [
      chat({ tool_calls: [custom, call({ text })] }),
      chatStream([{ tool_calls: [custom, call({ text }, { index: 1 })] }]),
      [
        RESPONSES,
        response([
          { type: "custom_tool_call", input: text },
          { type: "mcp_call", arguments: text },
        ]),
      ],
      responseStream(
        [{ type: "response.custom_tool_call_input.delta", output_index: 0, delta: text }],
        [],
        false,
      ),
      [MESSAGES, {
        content: [{ type: "tool_use", input: { arguments: text } }],
        stop_reason: "tool_use",
      }],
      ["Ollama chat", { message: { tool_calls: [call({ text })] }, done_reason: "stop" }],
      ["Gemini content", {
        candidates: [{
          content: { parts: [{ functionCall: { args: { text } } }] },
          finishReason: "STOP",
        }],
      }],
    ];
    for (const answer of answers) assert.ok(!isSingleUse(answer), answer[0]);
  }
});

Deno.test("the choices of a stream have their own arguments and token limits", () => {
  const piece = (index: number, text: string, reason?: string): object => ({
    choices: [{ index, delta: { tool_calls: [call(text, { index: 0 })] }, finish_reason: reason }],
  });
  const endingIn = (text: string): Answer => [CHAT, [
    ...[piece(0, "["), piece(1, "{"), piece(0, "1,", "length"), piece(1, text, "tool_calls")],
    "[DONE]",
  ]];
  assert.deepEqual(["}", "]"].map(endingIn).map(isSingleUse), [false, true]);
});

Deno.test("a refusal is for one use only if it has a token", () => {
  const cases: [details: object | null, expected: boolean][] = [
    [null, false],
    [{ explanation: LONG, fallback_credit_token: null, resumption: null }, false],
    [{ resumption: { type: "unavailable" } }, false],
    ...["a", LONG].flatMap((token): [object, boolean][] => [
      [{ fallback_credit_token: token }, true],
      [{ resumption: { type: "available_on_other_model", token } }, true],
    ]),
  ];
  for (const [details, expected] of cases) {
    const end: object = { stop_reason: "refusal", stop_details: details };
    assert.equal(isSingleUse([MESSAGES, { content: [], ...end }]), expected);
    assert.equal(isSingleUse(messageStream([], end)), expected);
  }
});

Deno.test("AnswerCheck takes any JSON in the fields of calls, and a limited number of choices", () => {
  const names = fc.constantFrom(
    ..."delta message item output tool_calls function function_call arguments index".split(" "),
    ..."partial_json stop_details resumption name id".split(" "),
  );
  fc.assert(fc.property(fc.object({ key: names, maxDepth: 4 }), (part) => {
    for (const api of [CHAT, RESPONSES, MESSAGES]) {
      const { type, bytes } = wireOf([api, [{ ...part, choices: [part] }]]);
      new AnswerCheck(apiNamed(api), type).feed(bytes);
    }
  }));
  const check: AnswerCheck = new AnswerCheck(apiNamed(CHAT), "text/event-stream");
  check.feed(wireOf([CHAT, [{ choices: Array(INPUTS_MAX + 2).fill({}) }]]).bytes);
  assert.ok(check.hasFailed);
});
