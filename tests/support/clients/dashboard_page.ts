// Steps that the dashboard's browser tests share.
import assert from "node:assert/strict";
import type { Locator, Page } from "playwright-core";
import { until } from "../polling.ts";

export async function untilText(place: Locator, pattern: RegExp): Promise<string> {
  let text = "";
  await until(`${pattern}`, async () => pattern.test(text = await place.textContent() ?? ""))
    .catch((cause) => assert.fail(`${cause.message}; last text: ${text.slice(0, 500)}`));
  return text;
}

/** The cells of a table body, with `|` between cells. */
export async function rowsOf(body: Locator): Promise<string[]> {
  return (await body.locator("tr").allInnerTexts()).map((row) => row.replaceAll("\t", "|"));
}

export async function goTo(page: Page, name: string): Promise<void> {
  await page.getByRole("navigation").getByRole("link", { name }).click();
  await page.locator(`#page-${name.toLowerCase()}:not([inert])`).waitFor();
}

export async function logIn(page: Page, user: string, password: string): Promise<void> {
  await page.getByLabel("User", { exact: true }).fill(user);
  await page.getByRole("textbox", { name: "Password" }).fill(password);
  await page.keyboard.press("Enter");
}

export async function findKeys(page: Page, text: string): Promise<void> {
  await goTo(page, "Keys");
  await page.getByLabel("Find keys").fill(text);
  await page.getByRole("button", { name: "Find", exact: true }).click();
}

export async function openKey(page: Page, key: string): Promise<void> {
  await findKeys(page, key);
  await page.locator("#key-list").getByRole("button", { name: key, exact: true }).click();
  await page.locator("#key-name").getByText(key, { exact: true }).waitFor();
}

/** Selects one of a group of radio buttons, by its label. */
export async function choose(page: Page, label: string): Promise<void> {
  await page.locator("fieldset").getByText(label, { exact: true }).click();
}

/** Looks a table's row up, and returns the message and the row's cells. */
export async function lookUp(page: Page, id: Record<string, string>): Promise<string[]> {
  const form = page.locator("#tables-lookup");
  for (const [name, text] of Object.entries(id)) {
    await form.getByLabel(name, { exact: true }).fill(text);
  }
  await form.getByRole("button", { name: "Get row" }).click();
  const message = await untilText(page.locator("#tables-message"), /./);
  return [message, ...await rowsOf(page.locator("#tables-row tbody"))];
}

/** Clicks a table or a version on the Tables page. */
export function select(page: Page, part: "list" | "versions", name: string): Promise<void> {
  return page.locator(`#tables-${part}`).getByRole("button", { name, exact: true }).click();
}

/** Runs a line in the console and returns the text of its reply. */
export async function runInConsole(page: Page, line: string): Promise<string> {
  await page.getByRole("textbox", { name: "Command" }).fill(line);
  await page.keyboard.press("Enter");
  return await untilText(page.locator("#console-output .command + pre").last(), /^(?!…$)/);
}
