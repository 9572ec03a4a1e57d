// Validates an object with long lists against its schema, and stops at the first error.
//
// A schema collects the issues of all elements, which takes seconds and gigabytes for a million
// wrong ones.
import { z } from "@hono/zod-openapi";
import { HTTP_JSON_PIECE_ENTRIES } from "../../../limits.ts";
import { Bytes } from "./json_schemas.ts";

/**
 * The longest error message. A message quotes the names of unknown members, which may be as long as
 * the body.
 */
const ISSUE_CHARS_MAX = 200;

/** Returns what is wrong with the value, or null. Yields after each piece of a long list. */
export function* firstIssue(schema: z.ZodObject, value: unknown): Generator<void, string | null> {
  const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
  const lists = Object.entries(isObject ? value : {}).filter(([, each]) => Array.isArray(each));
  const heads = Object.fromEntries(lists.map(([name, list]) => [name, list.slice(0, 1)]));
  const { error } = schema.safeParse(isObject ? { ...value, ...heads } : value);
  if (error !== undefined) return issueText(error);
  for (const [name, list] of lists) {
    const member = schema.shape[name];
    const { element } = member instanceof z.ZodOptional ? member.unwrap() : member;
    for (let i = 1; i < list.length; i++) {
      if (i % HTTP_JSON_PIECE_ENTRIES === 0) yield;
      if (element === Bytes && typeof list[i] === "string" && list[i].isWellFormed()) continue;
      const { error } = element.safeParse(list[i]);
      if (error !== undefined) return issueText(error, [name, i]);
    }
  }
  return null;
}

/** Returns the first issue as one sentence, after its path. */
export function issueText(error: z.ZodError, prefix: readonly PropertyKey[] = []): string {
  const [issue] = error.issues, path = [...prefix, ...issue.path].map(String).join(".");
  const message = issue.message.slice(0, ISSUE_CHARS_MAX);
  return path === "" ? message : `${path}: ${message}`;
}
