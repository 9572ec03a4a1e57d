// Parses a JSON body, and validates it against the schema of an object.
import type { z } from "@hono/zod-openapi";
import { problem } from "../problem.ts";
import type { RequestContext } from "../request_context.ts";
import { reserveParsing } from "./json_request.ts";
import { firstIssue } from "./json_validation.ts";

/** Returns the body, or the refusal. Other clients are served while a long list is validated. */
export async function validatedBody<Schema extends z.ZodObject>(
  c: RequestContext,
  text: string,
  schema: Schema,
  parse: (text: string) => unknown = JSON.parse,
): Promise<z.infer<Schema> | Response> {
  const refusal = reserveParsing(c, text);
  if (refusal !== null) return refusal;
  let value: z.infer<Schema>;
  try {
    value = parse(text) as z.infer<Schema>;
  } catch (error) {
    return problem("bad-request", `the body is not valid JSON: ${(error as Error).message}`);
  }
  for (const steps = firstIssue(schema, value);; await c.tools.services.yieldToClients()) {
    const { done, value: issue } = steps.next();
    if (done) return issue === null ? value : problem("bad-request", issue);
  }
}
