/** Runs in the guest, in a host's network namespace. It serves the host's functions on the socket that its argument names. */
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import * as functions from "../agent/networks/encryption/host.ts";

createServer(async (request, response) => {
  const { name, args } = await json(request);
  try {
    response.end(JSON.stringify({ result: await functions[name](...args) }));
  } catch (error) {
    response.end(JSON.stringify({ error: String(error) }));
  }
}).listen(process.argv[2]);
