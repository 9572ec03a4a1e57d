// suite: long
// The README's first job runs as printed: it writes a Parquet file, loads it, and reads two rows.
import assert from "node:assert/strict";
import { type Need, needsAll, needsPlatform, needsUnix, pythonWith } from "../../support/needs.ts";
import { codeBlock, NPX, runProgram, Terminals } from "../../support/servers/terminals.ts";

const MODULES: string[] = ["pandas", "pyarrow", "redis"];
const PYTHON: string | null = pythonWith(...MODULES);
const NEEDS: Need = needsAll(
  needsUnix("a POSIX shell"),
  needsPlatform(PYTHON !== null, "the Python modules pandas, pyarrow and redis (see .ci/run)"),
);

Deno.test("the README's table has the printed rows", NEEDS, async () => {
  await using terminals = new Terminals();
  const [install, write, load] = codeBlock("README.md", "sh").split("\n");
  assert.equal(install, `pip install ${MODULES.join(" ")}`);
  await terminals.type({ command: `${NPX} task serve`, output: "... ready: ..." });
  await terminals.type({ command: write.replace("python3", `"${PYTHON}"`), output: "" });
  await terminals.type({ command: load, output: "..." });
  const loader = terminals.tasks.at(-1)!;
  assert.equal(await loader.exit, 0, loader.output);
  await runProgram(terminals, PYTHON!, 0);
});
