#!/usr/bin/env node
// The launcher behind `npx mayfly`: runs the bundled server on the runtime from the `deno` package.
"use strict";

const { spawn } = require("node:child_process");
const { constants } = require("node:os");
const { join } = require("node:path");
const process = require("node:process");

const EXIT_ENVIRONMENT = 1;
const SHELL_POLL_MS = 500;
const folder = join(__dirname, "../../dist/npm");

/** @param {Error} error */
function refuse(error) {
  process.stderr.write(`mayfly: cannot start Deno: ${error.message}\n`);
  process.exit(EXIT_ENVIRONMENT);
}

function start() {
  // The `deno` package's launcher does not forward signals, so the server would outlive a SIGTERM.
  const deno = require("deno/install_api.cjs").runInstall();
  const { denoArguments } = require(join(folder, "deno_arguments.json"));
  return spawn(deno, [...denoArguments, join(folder, "main.js"), ...process.argv.slice(2)], {
    stdio: "inherit",
    // Deno would load the modules that NODE_OPTIONS names.
    env: { ...process.env, DENO_NO_UPDATE_CHECK: "1", NODE_OPTIONS: undefined },
  });
}

/**
 * Stops the server when its parent shell exits. npm and npx run commands in a shell, and a SIGTERM
 * ends only that shell. A closing terminal sends SIGHUP to all processes, and then the server keeps
 * running, as it does without npm.
 * @param {import("node:child_process").ChildProcess} server
 */
function endWithShell(server) {
  const shell = process.ppid;
  const poll = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(poll);
    server.kill("SIGTERM");
  }, SHELL_POLL_MS);
  process.on("SIGHUP", () => clearInterval(poll));
}

try {
  const server = start();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
    process.on(signal, () => server.kill(signal));
  }
  if (process.env.npm_lifecycle_event !== undefined) endWithShell(server);
  server.on("error", refuse);
  server.on("exit", (code, signal) => {
    process.exit(signal === null ? code : 128 + constants.signals[signal]);
  });
} catch (error) {
  refuse(error);
}
