/** The encrypted tunnel with the kernel's WireGuard, between two network namespaces of the guest. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import test, { type ExecutionContext } from "ava";
import { build } from "esbuild";
import { CASES, connect, type Host } from "../agent/networks/encryption/cases.ts";
import { Guest } from "./guest.ts";

const { GUEST_IMAGE: image, GUEST_DIRECTORY: keptDirectory } = process.env;
const PLUGINS = "/usr/lib/cni";

let directory: string;
let guest: Guest;

test.before(async () => {
  directory = await mkdtemp(join(tmpdir(), "mesarch-guest-"));
  const entryPoints = {
    hosts: join(import.meta.dirname, "encryption-hosts.ts"),
    host: join(import.meta.dirname, "../agent/networks/encryption/host.ts"),
  };
  await build({ entryPoints, bundle: true, platform: "node", format: "esm", outdir: join(directory, "files/root"), outExtension: { ".js": ".mjs" } });
  guest = await Guest.open(image!, keptDirectory ?? join(directory, "guest"));
  await guest.upload(join(directory, "files"));
  await guest.sh("systemd-run --collect --unit=hosts node /root/hosts.mjs file:///root/host.mjs");
  await guest.until("ss -ltn | grep :5050");
});

test.after.always(async () => {
  if (keptDirectory === undefined) await guest?.powerOff();
  // Other tests need its port.
  else await guest?.sh("systemctl stop hosts || :").finally(() => guest.disconnect());
  await rm(directory, { recursive: true, force: true });
});

async function call(host: string, name: string, args: readonly unknown[] = []): Promise<unknown> {
  // Unlike `fetch`, it has no time limit.
  const sent = request({ host: "127.0.0.1", port: guest.masterPort, method: "POST", agent: false }).end(JSON.stringify({ host, name, args }));
  const { result, error } = await json((await once(sent, "response"))[0]);
  if (error !== undefined) throw new Error(error);
  return result;
}

async function startHost(t: ExecutionContext): Promise<Host> {
  const host = randomUUID();
  t.teardown(() => call(host, "end"));
  await call(host, "pid");
  // With a function named `then`, the proxy would be taken for a promise.
  return new Proxy({}, { get: (_, name: string) => (name === "then" ? undefined : (...args: unknown[]) => call(host, name, args)) }) as Host;
}

for (const [title, run] of Object.entries(CASES)) {
  test(title, async (t) => {
    const [a, b] = await Promise.all([startHost(t), startHost(t)]);
    await connect(a, b, PLUGINS);
    await run(t, a, b, PLUGINS);
    // wireguard-go does not follow the MTU of a device in another namespace, so only this test can show it.
    t.regex(await b.sh("nstat --ignore --noupdate --zeros IpFragCreates"), /IpFragCreates +0 /);
  });
}
