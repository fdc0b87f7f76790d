import test from "ava";
import { withLastChunk } from "../../../src/api/http/last-chunk.ts";

const HEAD = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nMesos-Stream-Id: s\r\n\r\n";
const END = "0\r\n\r\n";

/** Returns what the client receives of a response with these parts. If `fault` is set, the connection fails after the last part. */
async function relayed(parts: readonly string[], fault?: Error): Promise<string> {
  async function* response() {
    for (const part of parts) yield Buffer.from(part);
    if (fault !== undefined) throw fault;
  }
  let all = "";
  for await (const part of withLastChunk(response())) all += part;
  return all;
}

test("a subscription whose master dies gets the last chunk, however its bytes are split", async (t) => {
  const text = `${HEAD}4\r\n2\n{}\r\nd\r\n10\n{"a":"\r\n"}\r\n`;
  for (const parts of [[text], text.split(""), text.split(/(?<=\r)/), text.split(/(?<=\n)/)]) {
    t.is(await relayed(parts), text + END);
    t.is(await relayed(parts, new Error("connection reset")), text + END);
  }
});

test("a response passes through unchanged if it is complete, stops inside a record or is not a subscription", async (t) => {
  for (const text of [
    `${HEAD}4\r\n2\n{}\r\n${END}`,
    `${HEAD}4\r\n2\n{`,
    `${HEAD}4\r\n2\n{}`,
    `${HEAD}4\r\n`,
    `${HEAD}4`,
    `${HEAD.replace("Mesos-Stream-Id", "X")}4\r\n2\n{}\r\n`,
    "HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n",
    "HTTP/1.1 200 OK\r\n",
  ]) {
    t.is(await relayed([text]), text);
    t.is(await relayed(text.split("")), text);
  }
  await t.throwsAsync(relayed(["HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n1"], new Error("connection reset")), { message: "connection reset" });
});
