// Parses sample requests, so that V8 has compiled llhttp before the first client needs it.
//
// llhttp is one huge function. V8 compiles it at its first call, and optimizes it a few requests
// later. That takes 0.1 s of CPU, which would otherwise compete with the model's first calls.
import { latin1Bytes } from "../../bytes/latin1.ts";
import { RequestParser } from "./request_parser.ts";

const REQUEST_COUNT = 32;
const REQUEST = "POST /v1/embeddings HTTP/1.1\r\nHost: localhost\r\nAccept: */*\r\n" +
  "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}";

export function rehearseParser(): void {
  const parser = new RequestParser({ scheme: "http", host: "localhost" });
  parser.add(latin1Bytes(REQUEST.repeat(REQUEST_COUNT)));
  while (parser.parseHead() !== null) parser.parseBody();
  parser.free();
}
