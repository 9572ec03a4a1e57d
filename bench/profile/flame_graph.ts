// Turns the output of `perf script` into a flame graph in SVG.

interface Frame {
  readonly name: string;
  samples: number;
  readonly children: Map<string, Frame>;
}

const WIDTH = 1600, ROW = 17, CHARACTER_WIDTH = 7, WIDTH_MIN = 0.5;
const KERNEL = " [kernel]";

/**
 * Parses the output of `perf script -F comm,ip,sym,dso`. Each stack starts with its thread's name
 * and ends with the running function.
 */
export function parseStacks(text: string): string[][] {
  return text.split("\n\n").filter((sample) => sample.trim() !== "").map((sample) => {
    const [thread, ...lines] = sample.trim().split("\n");
    return [thread.trim(), ...lines.reverse().map(frameName)];
  });
}

function frameName(line: string): string {
  const [, symbol = line, file = ""] = /^\s*[0-9a-f]+ (.*) \((.*)\)$/.exec(line) ?? [];
  if (file.includes("kernel")) return symbol + KERNEL;
  if (symbol === "[unknown]") return `[${file.slice(file.lastIndexOf("/") + 1)}]`;
  return symbol.replace(/^JS:[*^~+']*/, "").replace(/file:\S*\//, "");
}

/** Returns the functions that were sampled most often, with their share of all samples. */
export function busiestFunctions(stacks: readonly string[][], count: number): [string, number][] {
  return [...Map.groupBy(stacks, (stack) => stack.at(-1)!)]
    .map(([name, own]): [string, number] => [name, own.length / stacks.length])
    .sort((a, b) => b[1] - a[1]).slice(0, count);
}

/**
 * Returns each stack's thread and innermost function of the server as one frame. That function is
 * thereby charged for its system calls, and for the runtime's code, which has no symbols.
 */
export function serverCallers(stacks: readonly string[][]): string[][] {
  return stacks.map((stack) => {
    const caller: string = stack.findLast((name) => /(^| )\w+\.ts:/.test(name)) ?? "(runtime)";
    return [`${stack[0]}: ${caller}`];
  });
}

export function flameGraph(stacks: readonly string[][], title: string): string {
  const root: Frame = { name: title, samples: stacks.length, children: new Map() };
  let depth = 0;
  for (const stack of stacks) {
    let parent = root;
    for (const name of stack) {
      const frame = parent.children.get(name) ?? { name, samples: 0, children: new Map() };
      parent.children.set(name, frame);
      frame.samples++;
      parent = frame;
    }
    depth = Math.max(depth, stack.length);
  }
  const height = (depth + 1) * ROW;
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" ` +
    `font-family="monospace" font-size="11">\n${draw(root, 0, height - ROW, root.samples)}</svg>\n`;
}

function draw(frame: Frame, x: number, y: number, total: number): string {
  const width = WIDTH * frame.samples / total;
  if (width < WIDTH_MIN) return "";
  const colour = frame.name.endsWith(KERNEL) ? "#f2b56b" : "#8fc7e8";
  const label = frame.name.slice(0, Math.floor(width / CHARACTER_WIDTH));
  let svg =
    `<g><title>${escaped(frame.name)}: ${(100 * frame.samples / total).toFixed(1)} %</title>` +
    `<rect x="${x}" y="${y}" width="${width}" height="${ROW}" fill="${colour}" stroke="white"/>` +
    `<text x="${x + 2}" y="${y + 12}">${escaped(label)}</text></g>\n`;
  for (const name of [...frame.children.keys()].sort()) {
    const child = frame.children.get(name)!;
    svg += draw(child, x, y - ROW, total);
    x += WIDTH * child.samples / total;
  }
  return svg;
}

function escaped(text: string): string {
  return text.replace(/[<>&]/g, (character) => `&#${character.charCodeAt(0)};`);
}
