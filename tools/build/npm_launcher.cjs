#!/usr/bin/env node
// The launcher behind `npx mayfly`. It runs the bundled server on the Deno of the optional package
// `deno`. Without that package, or with MAYFLY_RUNTIME=node, it runs the server on this Node.js.
"use strict";

const { spawn } = require("node:child_process");
const { isBuiltin } = require("node:module");
const { constants } = require("node:os");
const { join } = require("node:path");
const process = require("node:process");
const { pathToFileURL } = require("node:url");

const EXIT_ENVIRONMENT = 1;
const SHELL_POLL_MS = 500;
const DENO_INSTALLER = "deno/install_api.cjs";
const folder = join(__dirname, "../../dist/npm");

/** @param {Error} error */
function refuse(error) {
  process.stderr.write(`mayfly: cannot start: ${error.message}\n`);
  process.exit(EXIT_ENVIRONMENT);
}

function hasDeno() {
  try {
    require.resolve(DENO_INSTALLER);
    return true;
  } catch {
    return false;
  }
}

/** @param {{ flags: string[] }} deno */
function denoCommand({ flags }) {
  if (!hasDeno()) throw new Error("the optional package deno is not installed");
  // The `deno` package's launcher does not forward signals, so the server would outlive a SIGTERM.
  return [require(DENO_INSTALLER).runInstall(), ...flags];
}

/** @param {{ versionMin: string, remedy: string, flags: string[], permissionFlags: string[], environmentFlag: string, adapter: string }} node */
function nodeCommand({ versionMin, remedy, flags, permissionFlags, environmentFlag, adapter }) {
  // An older version would fail on the flags, before the adapter could check it.
  const version = process.versions.node;
  if (version.localeCompare(versionMin, "en", { numeric: true }) < 0) {
    const alternative = process.env.MAYFLY_RUNTIME ? "" : ", or the optional package deno";
    throw new Error(
      `Node.js ${version} is too old, ${versionMin} or later is needed${alternative}. ${remedy}`,
    );
  }
  const canUsePermissions = process.platform === "linux" && isBuiltin("node:ffi");
  const hidesVariables = process.allowedNodeEnvironmentFlags.has(environmentFlag.split("=")[0]);
  const permissions = permissionFlags.concat(hidesVariables ? environmentFlag : []);
  const preload = `--import=${pathToFileURL(join(folder, adapter))}`;
  return [process.execPath, ...flags, ...canUsePermissions ? permissions : [], preload];
}

/** Returns the selected runtime's program, and its arguments before the entry module. */
function runtimeCommand() {
  const runtimes = require(join(folder, "runtimes.json"));
  const name = process.env.MAYFLY_RUNTIME || (hasDeno() ? "deno" : "node");
  if (name === "deno") return denoCommand(runtimes.deno);
  if (name === "node") return nodeCommand(runtimes.node);
  throw new Error(`MAYFLY_RUNTIME must be deno or node, not ${JSON.stringify(name)}`);
}

function start() {
  const [program, ...flags] = runtimeCommand();
  return spawn(program, [...flags, join(folder, "main.js"), ...process.argv.slice(2)], {
    stdio: "inherit",
    // Both runtimes would load the modules that NODE_OPTIONS names for other programs.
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
