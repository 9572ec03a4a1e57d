// Loads the AWS SDK by a computed name, which keeps it out of the server's bundle.
import { extname } from "node:path";
import type * as AwsExports from "./aws_exports.ts";

const url = new URL(`aws_exports${extname(import.meta.url)}`, import.meta.url);

export const sdk: typeof AwsExports = await import(url.href);
