// The flags of `mayfly table load` that declare live columns.
import { InvalidArgumentError, Option } from "commander";
import { LIVE_TYPES, ROW_BYTES_MAX, type TableColumn } from "../../table_format/schema.ts";
import type { TypeName } from "../../table_format/value_type.ts";
import type { KeyTemplate } from "../rows/key_template.ts";
import { parseTemplate } from "../rows/table_options.ts";

const DECLARATION = /^(.+):\s*(?:float32\[([1-9]\d*)\]|(\w+))$/s;
const TYPES_TEXT = `${LIVE_TYPES.join(", ")} or float32[n]`;

export interface LiveOptions {
  readonly live?: KeyTemplate;
  readonly liveColumns?: readonly TableColumn[];
}

export function liveOption(): Option {
  return new Option(
    "--live <template>",
    "the hash with a row's live columns, such as 'user:{user_id}'",
  )
    .argParser(parseTemplate);
}

export function liveColumnsOption(): Option {
  return new Option("--live-columns <name:type,...>", `its fields; a type is ${TYPES_TEXT}`)
    .argParser((text, earlier: readonly TableColumn[] = []) => [
      ...earlier,
      ...text.split(",").map(parseDeclaration),
    ]);
}

function parseDeclaration(text: string): TableColumn {
  const [, name, digits, typeName] = DECLARATION.exec(text.trim()) ?? [];
  const length = Number(digits);
  if (4 * length <= ROW_BYTES_MAX) {
    const element = { name: "float32" } as const;
    return { name, type: { name: "list", form: "fixed", element }, nullCount: 0, length };
  }
  if (LIVE_TYPES.includes(typeName)) {
    return { name, type: { name: typeName as TypeName }, nullCount: 0 };
  }
  throw new InvalidArgumentError(
    `Write ${JSON.stringify(text)} as a name, a colon, and one of the types ${TYPES_TEXT}.`,
  );
}
