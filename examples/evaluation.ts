// An evaluation that checks whether summaries keep a fact. `record` stores the model's answers.
// `replay` never calls the model, so the scoring can change while the answers stay the same.
// Recordings last a day, unless the server has `--proxy-ttl 0`.
import { CHAT_MODEL, explain, fail, openai } from "./clients.ts";

const CASES = [
  { text: "Order 1042 arrived with a cracked screen.", fact: "1042" },
  { text: "The delivery has moved from Monday to Friday.", fact: "Friday" },
  { text: "The card was charged twice, so 35 euros will be refunded.", fact: "35" },
];

const [mode] = Deno.args;
if (mode !== "record" && mode !== "replay") fail("Usage: evaluation.ts record|replay");
const headers = { "Cache-Control": mode === "record" ? "no-cache" : "only-if-cached" };

let passed = 0, savedCalls = 0, savedTokens = 0;
for (const { text, fact } of CASES) {
  const messages = [{ role: "user" as const, content: `Summarize: ${text}` }];
  const { data, response } = await openai.chat.completions
    .create({ model: CHAT_MODEL, temperature: 0, messages }, { headers })
    .withResponse()
    .catch((error) =>
      mode === "replay" && error.status === 504 ? fail(`Not recorded: ${text}`) : explain(error)
    );
  if (data.choices[0].message.content?.includes(fact)) passed++;
  if (response.headers.get("Cache-Status")?.includes("mayfly; hit")) {
    savedCalls++;
    savedTokens += data.usage?.total_tokens ?? 0;
  }
}

console.log(`Passed ${passed} of ${CASES.length} cases.`);
console.log(`Saved ${savedCalls} of ${CASES.length} model calls, and ${savedTokens} tokens.`);
