/**
 * Runs in the guest, and calls the functions of hosts that are network namespaces there. Its argument is the URL of their module.
 * It listens on the port that qemu forwards, because a command of the guest agent takes seconds.
 */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { RemoteModule } from "../support/hosts/remote-module.ts";

const NEW_HOST = ["unshare", "--net", "--mount", "sh", "-ec", 'mount -t tmpfs tmpfs /run; exec "$@"', "sh"];
const hosts = new Map<string, RemoteModule>();

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { host, name, args } = await json(request);
  const module = hosts.get(host) ?? new RemoteModule(NEW_HOST, process.argv[2]!);
  hosts.set(host, module);
  try {
    const result = name === "end" ? await module.end("SIGKILL") : await module.functions()[name](...args);
    response.end(JSON.stringify({ result }));
  } catch (error) {
    response.end(JSON.stringify({ error: String(error) }));
  }
}

createServer((request, response) => void respond(request, response)).listen(5050, "0.0.0.0");
