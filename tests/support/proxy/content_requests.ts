// Bodies whose bytes vary although their content does not: forms, gzip data and tensors.
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";

export type Message = [body: Buffer<ArrayBuffer>, headers: Record<string, string>];
export type FormField = readonly [name: string, value: string | Uint8Array];

export const INFER = "/v2/models/m/infer";
export const JSON_LENGTH = "inference-header-content-length";
export const TENSOR = { name: "x", shape: [1], datatype: "FP32", data: [1] };
let formCount = 0;

/** Bytes are sent as a file. Each form has another boundary by default. */
export function form(fields: readonly FormField[], boundary = `boundary${++formCount}`): Message {
  const parts = fields.flatMap(([name, value]) => [
    `--${boundary}\r\nContent-Disposition: form-data; name="${name}"`,
    typeof value === "string" ? "\r\n\r\n" : '; filename="a.wav"\r\n\r\n',
    value,
    "\r\n",
  ]);
  const body = Buffer.concat([...parts, `--${boundary}--\r\n`].map((part) => Buffer.from(part)));
  return [body, { "content-type": `multipart/form-data; boundary=${boundary}` }];
}

export function gzipped(text: string, timeS: number): Message {
  const body = Buffer.from(gzipSync(text, { level: 0 }));
  body.writeUInt32LE(timeS, 4);
  // The operating system is always Unix.
  body[9] = 3;
  return [body, { "content-encoding": "gzip" }];
}

/** Returns a request or an answer of the Open Inference Protocol. */
export function tensors(fields: object, binary?: string): Message {
  const json = JSON.stringify(fields);
  if (binary === undefined) return [Buffer.from(json), { "content-type": "application/json" }];
  return [Buffer.from(json + binary), {
    "content-type": "application/octet-stream",
    [JSON_LENGTH]: `${Buffer.byteLength(json)}`,
  }];
}
