// Copies the files of a folder in tests/fixtures, which no test may change.
import { gunzipSync } from "node:zlib";

/** Copies the files of the fixture `name` into `directory`, and decompresses those in gzip. */
export function copyFixture(name: string, directory: string): void {
  const fixture = new URL(`../../fixtures/${name}/`, import.meta.url);
  for (const file of Deno.readDirSync(fixture)) {
    const bytes = Deno.readFileSync(new URL(file.name, fixture));
    const plainName = file.name.replace(/\.gz$/, "");
    Deno.writeFileSync(
      `${directory}/${plainName}`,
      plainName === file.name ? bytes : gunzipSync(bytes),
    );
  }
}
