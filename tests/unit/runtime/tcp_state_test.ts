// What the kernel reports about a connection, on Linux and under gVisor.
import assert from "node:assert/strict";
import { needsLinux } from "../../support/needs.ts";

const FOLDER = import.meta.resolve("../../../src/runtime/");
/** It runs in its own process, because the C library stays bound. */
const PROGRAM = `
import { bindLibc, boundLibc } from "${FOLDER}libc.ts";
import { socketOf } from "${FOLDER}socket.ts";
import { sendPauseMs } from "${FOLDER}tcp_state.ts";
bindLibc();
const { fd } = socketOf(await Deno.connect(Deno.listen({ hostname: "127.0.0.1", port: 0 }).addr));
const onLinux = sendPauseMs(fd);
boundLibc().getsockopt = (_fd, _level, _name, info) => {
  info.fill(0, 12);
  return 0;
};
console.log([onLinux, sendPauseMs(fd)].map(Number.isFinite).join());`;

Deno.test("sendPauseMs() is unknown if TCP_INFO is mostly 0", needsLinux("TCP_INFO"), async () => {
  const command = new Deno.Command(Deno.execPath(), { args: ["eval", PROGRAM], stderr: "inherit" });
  assert.equal(new TextDecoder().decode((await command.output()).stdout), "true,false\n");
});
