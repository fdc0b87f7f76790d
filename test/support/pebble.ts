/** Pebble, an ACME authority for tests, with a DNS server of its own. Both listen on loopback. */
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import dns from "dns-packet";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { selfSigned } from "../frameworks/services/features/routes/self-signed.ts";
import { eventually } from "./time/eventually.ts";
import { missingProgram } from "./hosts/host-programs.ts";

export const Pebble = { missing: missingProgram("pebble") };

/** The names in `hosts` resolve to 127.0.0.1, and their challenges are fetched from `httpPort`. */
export async function startPebble(file: (name: string) => string, httpPort: number, hosts: ReadonlySet<string>) {
  await using stack = new AsyncDisposableStack();
  const resolver = stack.use(createSocket("udp4"));
  resolver.on("message", (message, peer) => {
    const { id, questions } = dns.decode(message);
    const answers = questions.filter(({ type, name }) => type === "A" && hosts.has(name)).map((each) => ({ ...each, data: "127.0.0.1" }));
    resolver.send(dns.encode({ type: "response", id, questions, answers }), peer.port, peer.address);
  });
  await once(resolver.bind(0, "127.0.0.1"), "listening");
  const [port] = await freePorts(1);
  const { chain, key } = await selfSigned("127.0.0.1");
  const pebble = { listenAddress: `127.0.0.1:${port}`, certificate: file("pebble.pem"), privateKey: file("pebble.key"), httpPort };
  writeFileSync(pebble.certificate, chain);
  writeFileSync(pebble.privateKey, key);
  writeFileSync(file("pebble.json"), JSON.stringify({ pebble }));
  const env = { PATH: process.env["PATH"], PEBBLE_VA_NOSLEEP: "1", PEBBLE_WFE_NONCEREJECT: "0", PEBBLE_AUTHZREUSE: "0" };
  const child = spawn("pebble", ["-config", file("pebble.json"), "-dnsserver", `127.0.0.1:${resolver.address().port}`], { env, stdio: "ignore" });
  const exited = once(child, "exit");
  stack.defer(async () => {
    child.kill();
    await exited;
  });
  // It answers plain HTTP with status 400.
  await eventually("pebble", async () => (await fetch(`http://${pebble.listenAddress}`)).status === 400);
  return Object.assign(stack.move(), { directory: `https://${pebble.listenAddress}/dir`, trustFile: pebble.certificate });
}
