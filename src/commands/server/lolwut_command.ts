// LOLWUT, which replies with ASCII art and the server's version.
import { VERSION } from "../../version.ts";
import type { CommandContext } from "../context/context.ts";
import { defineCommands } from "../define_command.ts";

/**
 * LOLWUT [VERSION version]: draws a mayfly's wings with a cellular automaton seeded by the time.
 */
function lolwut(c: CommandContext): void {
  if (c.argCount > 1 && c.argIs(1, "VERSION") && c.argCount >= 3) {
    const version = c.argInteger(2);
    if (version !== version) return c.failNotInteger();
  }
  c.reply.verbatim(
    `${
      wings(Math.floor(c.nowMs / 1000))
    }\nRedis ver. ${c.services.config.redisVersion}, mayfly ${VERSION}\n`,
  );
}

function wings(seed: number): string {
  const width = 33, rows = 12, rule = [30, 90, 110, 150][seed % 4];
  let cells = Array.from(
    { length: width },
    (_, i) => i === width - 1 ? 1 : (seed >> (i % 16)) & i & 1,
  );
  const lines: string[] = [];
  for (let row = 0; row < rows; row++) {
    const half = cells.map((cell, i) => cell === 1 && i > row ? ":" : " ").join("");
    lines.push(`${half}|${[...half].reverse().join("")}`.trimEnd());
    cells = cells.map((cell, i) =>
      (rule >> (((cells[i - 1] ?? 0) << 2) | (cell << 1) | (cells[i + 1] ?? 0))) & 1
    );
  }
  return `${lines.join("\n")}\n`;
}

export const LOLWUT_COMMANDS = defineCommands("server", [
  {
    name: "lolwut",
    syntax: "[VERSION=version:integer]",
    flags: ["readonly", "fast"],
    unlistedFlags: ["loading"],
    since: "5.0.0",
    summary: "Return ASCII art and the version",
    run: lolwut,
  },
]);
