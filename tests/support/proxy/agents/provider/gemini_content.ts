// Gemini's generateContent, simulated. Its tool calls have a signature but no ID.
import { isDeepStrictEqual } from "node:util";
import { type AgentModel, type Json, randomId, Resources, type Turn } from "./agent_model.ts";
import { dataEvent, eventStream, halves } from "./api_answers.ts";

const USAGE = { promptTokenCount: 10, candidatesTokenCount: 5, totalTokenCount: 15 };

export class GeminiContent {
  readonly #signatures = new Resources<boolean>("sig0");

  /** `readFile` returns the text of the file with a URI. */
  constructor(readonly model: AgentModel, readonly readFile: (uri: string) => string) {}

  create(request: Json): object {
    return chunkOf(this.#reply(request), true);
  }

  stream(request: Json): Response {
    const parts = this.#reply(request);
    const chunks = parts[0].text === undefined
      ? [chunkOf(parts, true)]
      : halves(parts[0].text).map((text, index) => chunkOf([{ text }], index === 1));
    return eventStream(chunks.map(dataEvent));
  }

  #reply({ contents, tools }: Json): Json[] {
    const turns = contents.flatMap((content: Json, index: number) =>
      // The streamed tool loop of Python's SDK sends the later calls twice.
      isDeepStrictEqual(content, contents[index - 1]) ? [] : this.#turnsOf(content)
    );
    const { text, cities } = this.model.reply(turns, tools?.length > 0);
    if (cities.length === 0) return [{ text }];
    return cities.map((city, index) => ({
      functionCall: { name: "weather", args: { city } },
      ...index === 0 && { thoughtSignature: this.#signatures.add(true) },
    }));
  }

  #turnsOf({ role, parts }: Json): Turn[] {
    const partsWith = (field: string): Json[] => parts.filter((part: Json) => field in part);
    const idOf = ({ id, name }: Json) => id ?? name;
    if (role === "model") {
      const calls = partsWith("functionCall");
      if (calls.length > 0) this.#signatures.get(calls[0].thoughtSignature);
      return calls.map(({ functionCall }) => ({ kind: "call", id: idOf(functionCall) }));
    }
    const results = partsWith("functionResponse").map(({ functionResponse: result }): Turn => (
      { kind: "result", id: idOf(result), text: JSON.stringify(result.response) }
    ));
    if (results.length > 0) return results;
    const texts = parts.map(({ text, fileData }: Json) =>
      text ?? this.readFile(fileData.fileUri ?? fileData.file_uri)
    );
    return [{ kind: "question", text: texts.join(" ") }];
  }
}

function chunkOf(parts: readonly object[], isLast: boolean): object {
  const content = { role: "model", parts };
  return {
    candidates: [{ content, ...isLast && { finishReason: "STOP" }, index: 0 }],
    usageMetadata: USAGE,
    responseId: randomId(""),
  };
}
