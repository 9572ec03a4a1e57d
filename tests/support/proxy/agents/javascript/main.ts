// Runs the suite of a JavaScript SDK for each request on standard input, and prints its outcomes.
import process from "node:process";
import { createInterface } from "node:readline";
import type { BaseUrls, Outcomes, SuiteRequest } from "../suite_messages.ts";
import type { AgentClients } from "./agent_client.ts";
import { agentScenarios, missScenarios, type Scenario } from "./scenarios.ts";

const SDKS: Record<string, () => Promise<{ clients(urls: BaseUrls): AgentClients }>> = {
  "openai": () => import("./openai_clients.ts"),
  "@anthropic-ai/sdk": () => import("./anthropic_clients.ts"),
  "@google/genai": () => import("./gemini_clients.ts"),
  "langchain": () => import("./langchain_clients.ts"),
  "ai": () => import("./vercel_clients.ts"),
};

/** Ends a scenario that hangs, or whose SDK retries for minutes. */
const SCENARIO_MS_MAX = 30_000;

async function outcomeOf(scenario: Scenario, title: string): Promise<Outcomes[string]> {
  const timeout = Promise.withResolvers<never>();
  const timer = setTimeout(() => timeout.reject(new Error("it did not end")), SCENARIO_MS_MAX);
  try {
    return { texts: await Promise.race([scenario(title), timeout.promise]) };
  } catch (error) {
    return { error: (error as Error).message };
  } finally {
    clearTimeout(timer);
  }
}

async function runSuite({ sdk, group, urls }: SuiteRequest): Promise<Outcomes> {
  const { clients } = await SDKS[sdk]();
  const scenariosOf = group === "agents" ? agentScenarios : missScenarios;
  const runs = Object.entries(clients(urls)).flatMap(([api, client]) =>
    Object.entries(scenariosOf(client)).map(async ([name, scenario]) => {
      const title = `${api}: ${name}`;
      return [title, await outcomeOf(scenario, title)];
    })
  );
  return Object.fromEntries(await Promise.all(runs));
}

// Standard output is for the outcomes, but SDKs print notices.
console.log = console.error;
console.info = console.error;
for await (const line of createInterface(process.stdin)) {
  process.stdout.write(`${JSON.stringify(await runSuite(JSON.parse(line)))}\n`);
}
