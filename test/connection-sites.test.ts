/** The static check of outgoing connections. `npm run check` applies it to the source. */
import test from "ava";
import { connectionFindings } from "../scripts/check/connections.ts";

const FILE = "src/agent/images/planted.ts";
const findingsIn = (text: string, sites = {}): string[] => connectionFindings(new Map([[FILE, text]]), sites);

test("25.7 the check rejects a new place that connects, in whatever way", (t) => {
  for (const planted of [
    'import { connect } from "node:net"; connect(80, host);',
    'import { createConnection as open } from "net"; const later = open;',
    'import { Socket } from "node:net"; new Socket().connect(80, host);',
    'import * as https from "node:https"; https.get(url);',
    'import http2 from "node:http2"; http2.connect(url);',
    'import { Agent } from "node:http"; class Pool extends Agent {}',
    'import { Client } from "@grpc/grpc-js"; new Client(address);',
    'import { sendRequest } from "../../util/net/send-request.ts"; sendRequest({ url }, signal);',
    'import { openClient } from "../../wire/channel.ts"; openClient(address);',
    'import { Exchange } from "./exchange.ts"; Exchange.begin({ url });',
    'export { connect } from "node:tls";',
    'const { request } = await import("node:http");',
    'process.getBuiltinModule("node:dgram");',
    "await fetch(url);",
    "await globalThis.fetch(url);",
    "new WebSocket(url);",
    'runProgram("curl", [url]);',
    "sh(`exec 3<> /dev/tcp/${host}/80`);",
  ]) {
    t.regex(findingsIn(planted).join(), /planted.ts: can open connections in 1 places \(line 1\).* lists 0\. .*TenantConnections/, planted);
  }
});

test("25.7 the check also rejects a further place in a listed file, and an outdated entry", (t) => {
  const sites = { "an admin": { [FILE]: 1 } };
  t.deepEqual(findingsIn("fetch(configured);", sites), []);
  t.regex(findingsIn("fetch(configured);\nfetch(chosen);", sites).join(), /2 places \(line 1, 2\)/);
  t.regex(connectionFindings(new Map(), sites).join(), /0 places, but .* lists 1/);
});

test("25.7 the check accepts servers, types, and names that only resemble a connection", (t) => {
  for (const harmless of [
    'import { createServer, isIP, Socket } from "node:net"; createServer((each: Socket) => each instanceof Socket && isIP(""));',
    'import type { connect } from "node:net"; type Connect = typeof connect;',
    "await fetcher.fetch(request);",
    "const list = (fetch) => fetch();",
    'const remedy = "Try this URI with curl -fL on the host.";',
  ]) {
    t.deepEqual(findingsIn(harmless), [], harmless);
  }
});
