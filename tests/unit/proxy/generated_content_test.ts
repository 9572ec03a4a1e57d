// Which fields of an answer count as its model's output.
import assert from "node:assert/strict";
import type { JsonObject } from "../../../src/proxy/apis/api.ts";
import { GeneratedContent } from "../../../src/proxy/apis/generated_content.ts";

function contentOf(...parts: JsonObject[]): [text: string, numbers: number[]] {
  const content: GeneratedContent = new GeneratedContent();
  for (const part of parts) content.read(part);
  return [content.text, content.numbers];
}

/** Each returns a choice, an answer or an event with this output, and with details that vary. */
const OUTPUTS: Readonly<Record<string, (output: string, run: string) => JsonObject>> = {
  "a custom tool's input in a chat": (input, id) => ({
    message: { tool_calls: [{ id, type: "custom", custom: { name: "sql", input } }] },
  }),
  "a custom tool's input in a response": (input, id) => ({
    output: [{ id, call_id: id, type: "custom_tool_call", name: "sql", input }],
  }),
  "a shell call": (command, id) => ({
    output: [{ call_id: id, type: "shell_call", action: { commands: [command] } }],
  }),
  "a patch in a stream": (diff, id) => ({
    type: "response.output_item.done",
    obfuscation: id,
    item: { id, type: "apply_patch_call", operation: { type: "update_file", path: "a", diff } },
  }),
  "an action that has only a type": (type, id) => ({
    output: [{ id, type: "computer_call", actions: [{ type }] }],
  }),
  "inline data": (data, thoughtSignature) => ({
    content: { parts: [{ inlineData: { mimeType: "image/png", data }, thoughtSignature }] },
  }),
  "audio": (data, id) => ({ message: { audio: { id, expires_at: Number(id), data } } }),
  "an image": (image, run) => ({ created_at: run, response: "", image }),
  "an argument that is named like an ID": (request_id, id) => ({
    content: [{ id, type: "tool_use", input: { request_id } }],
  }),
  "an argument that differs by less than 1 %": (output, generation_id) => ({
    generation_id,
    tool_calls: [{ name: "pay", parameters: { amount: 1000.5 + output.length } }],
  }),
  "an unknown item": (moves, id) => ({
    output: [{ id, type: "robot_call", plan: { moves } }, { encrypted_content: id }],
  }),
  "an unknown number": (output, toolUseId) => ({
    output: { message: { content: [{ turn: { toolUseId, degrees: output.length } }] } },
  }),
  "an unknown field of a message": (melody, run) => ({
    message: { melody, created: Number(run), usage: { cached: Number(run) } },
    logprobs: { content: [{ top_logprobs: [{ token: run, logprob: -1 }] }] },
  }),
  "an unknown delta": (notes, id) => ({
    delta: { type: "melody_delta", notes, container: { id }, stop_details: { token: id } },
  }),
};

for (const [name, partOf] of Object.entries(OUTPUTS)) {
  Deno.test(`GeneratedContent has ${name}, but nothing that describes its call`, () => {
    assert.deepEqual(contentOf(partOf("yes", "1")), contentOf(partOf("yes", "2")));
    assert.notDeepEqual(contentOf(partOf("yes", "1")), contentOf(partOf("no", "1")));
  });
}

Deno.test("GeneratedContent joins each field's pieces, however a stream divides or orders them", () => {
  const delta = (fields: object): JsonObject => ({
    delta: { role: "assistant", tool_calls: [{ index: 0, type: "custom" }], ...fields },
  });
  assert.deepEqual(
    contentOf(delta({ data: "a", words: "x" }), delta({ data: "b", words: "y", image: null })),
    contentOf(delta({ words: "xy" }), delta({ data: "ab" }), delta({ extra: "" })),
  );
});

Deno.test("the content of a plain answer is just its text", () => {
  const text: object = { type: "output_text", annotations: [], text: "a" };
  const item: object = { type: "message", role: "assistant", status: "completed", content: [text] };
  assert.deepEqual(contentOf({ status: "completed", temperature: 0, output: [item] }), ["a", []]);
});
