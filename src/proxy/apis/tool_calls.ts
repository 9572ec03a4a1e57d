// The function calls of an answer, in any provider's format and across the events of a stream.
//
// Only arguments that arrive as text can be malformed. Gemini, Ollama, Bedrock's Converse and
// Anthropic's whole answers send objects, and a custom tool's plain text has other fields.
import { Buffer } from "node:buffer";
import { jsonErrorOffset } from "../../bytes/json_syntax.ts";
import { isObject } from "../messages/json_spans.ts";
import { fieldNames, hasValue } from "./answer_content.ts";
import { lacksField } from "./answer_terms.ts";
import type { JsonObject } from "./api.ts";

interface ToolCall {
  /** Null if it is not known, as for a tool that the model server runs. */
  name: string | null;
  /** The arguments so far, if they arrive as text. */
  text: string;
  /** The names of the arguments while there is no text, or null if they are not known. */
  readonly fields: readonly string[] | null;
}

/** Stands for the index of a message's only `function_call`. */
const LEGACY: string = "legacy";

/** The calls of one choice. They are parts of the answer, whose size is limited. */
export class ToolCalls {
  /** The calls by their index, split wherever another call may begin. */
  readonly #calls: Map<unknown, ToolCall[]> = new Map();
  readonly #ids: Map<unknown, unknown> = new Map();

  /** Reads a choice, or an answer or event of an API without choices. */
  read(part: JsonObject): void {
    const { type, index, output_index: outputIndex, delta, item, output, message } = part;
    if (type === "response.function_call_arguments.delta") this.#append(outputIndex, delta);
    else if (type === "response.function_call_arguments.done") this.#set(outputIndex, part);
    else if (isObject(item)) this.#readItem(outputIndex, item);
    else if (Array.isArray(output)) output.forEach((each, at) => this.#readItem(at, each));
    else if (isObject(delta)) this.#readDelta(index, delta);
    else if (isObject(message)) {
      if (hasValue(message.function_call)) this.#add(LEGACY, message.function_call);
      for (const call of objectsIn(message.tool_calls)) {
        this.#add(Symbol(), call.function);
        this.#add(Symbol(), call.custom, null);
      }
    } else if (isObject(part.content_block)) this.#readBlock(index, part.content_block);
    else {
      const { content } = Object(Object(output).message ?? part);
      for (const block of objectsIn(content?.parts ?? content)) this.#readBlock(Symbol(), block);
    }
  }

  /** Whether any call has arguments that are neither empty nor JSON. Call it at the end. */
  areMalformed(): boolean {
    return this.#calls.values().some((calls) =>
      !calls.every(({ text }) => isWellFormed(text)) && !isWellFormed(joinedText(calls))
    );
  }

  /** Whether there are calls, and all are known to be of other tools than this. */
  areOfOtherTools(tool: string): boolean {
    const calls: ToolCall[] = [...this.#calls.values()].flat();
    return calls.length > 0 && calls.every(({ name }) => name !== null && name !== tool);
  }

  /** Whether a call has an empty name, or one that is not among these. Null allows any tool. */
  haveUnknownTool(tools: readonly string[] | null): boolean {
    const known: ReadonlySet<string> | null = tools && new Set(tools);
    return this.#calls.values().flatMap((calls) => calls)
      .some(({ name }) => name === "" || name !== null && known?.has(name) === false);
  }

  /** Whether a call lacks one of the arguments that are listed for its tool. Call it at the end. */
  lackField(fieldsByTool: ReadonlyMap<string, readonly string[]>): boolean {
    return this.#calls.values().flatMap(withoutFragments).some(({ name, text, fields }) => {
      const required: readonly string[] | undefined = name === null
        ? undefined
        : fieldsByTool.get(name);
      if (required === undefined) return false;
      return lacksField(text === "" ? fields : fieldNames(Buffer.from(text)), required);
    });
  }

  #readItem(index: unknown, item: unknown): void {
    if (!isObject(item)) return;
    if (item.type === "function_call") this.#set(index, item);
    else if (item.type === "custom_tool_call") this.#add(index, item, null);
    else return;
    // A tool in a namespace is not the request's tool of that name.
    if (item.namespace) this.#last(index).name = null;
  }

  #readBlock(index: unknown, { type, name, input, toolUse, functionCall }: JsonObject): void {
    if (type === "tool_use") this.#add(index, { name }, input); // Anthropic
    if (isObject(toolUse)) this.#add(index, toolUse, toolUse.input); // Bedrock
    if (!isObject(functionCall)) return;
    // Gemini can stream the arguments by their paths.
    const isPartial: boolean = Boolean(functionCall.willContinue || functionCall.partialArgs);
    this.#add(index, functionCall, isPartial ? null : functionCall.args);
  }

  #readDelta(index: unknown, delta: JsonObject): void {
    this.#append(index, delta.partial_json); // Anthropic
    this.#continue(index, Object(delta.message).tool_calls?.function); // Cohere
    if (hasValue(delta.function_call)) this.#continue(LEGACY, delta.function_call);
    for (const call of objectsIn(delta.tool_calls)) this.#readFragment(call);
  }

  #readFragment({ index, id, function: called, custom }: JsonObject): void {
    if (isObject(custom) && custom.name) this.#add(index, custom, null);
    if (!isObject(called)) return;
    // Some servers give all calls one index, or none. Others name the call in each event, with any ID.
    const isNew: boolean = id ? id !== this.#ids.get(index) : typeof index !== "number";
    if (isNew && called.name) {
      this.#add(index, called);
      this.#ids.set(index, id);
    } else this.#continue(index, called);
  }

  /** Begins a call. `given` are its arguments, as text or as an object. */
  #add(index: unknown, called: unknown, given: unknown = Object(called).arguments): void {
    if (!isObject(called)) return;
    this.#calls.getOrInsert(index, []).push({
      name: typeof called.name === "string" ? called.name : null,
      text: typeof given === "string" && given === called.arguments ? given : "",
      fields: given === null ? null : Object.keys(isObject(given) ? given : {}),
    });
  }

  #continue(index: unknown, called: unknown): void {
    if (!isObject(called)) return;
    if (typeof called.name === "string") this.#last(index).name ||= called.name;
    this.#append(index, called.arguments);
  }

  #append(index: unknown, text: unknown): void {
    if (typeof text === "string") this.#last(index).text += text;
  }

  /** Takes a call that repeats all its earlier text. */
  #set(index: unknown, called: JsonObject): void {
    if (typeof called.arguments === "string") this.#last(index).text = "";
    this.#continue(index, called);
  }

  #last(index: unknown): ToolCall {
    return this.#calls.getOrInsertComputed(index, () => [{ name: null, text: "", fields: [] }])
      .at(-1)!;
  }
}

/** Returns the calls of one index, or a single call if they are only its fragments. */
function withoutFragments(calls: ToolCall[]): ToolCall[] {
  if (calls.length === 1) return calls;
  const text: string = joinedText(calls);
  const isOne: boolean = calls.every(({ name }) => name === calls[0].name) && isWellFormed(text);
  return isOne ? [{ ...calls[0], text }] : calls;
}

function joinedText(calls: readonly ToolCall[]): string {
  return calls.map(({ text }) => text).join("");
}

function isWellFormed(text: string): boolean {
  return text === "" || jsonErrorOffset(Buffer.from(text)) < 0;
}

function objectsIn(list: unknown): JsonObject[] {
  return Array.isArray(list) ? list.filter(isObject) : [];
}
