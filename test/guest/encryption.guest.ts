/** The encrypted tunnel with the kernel's WireGuard, between two network namespaces of the guest. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { build } from "esbuild";
import { CASES, connect, type Host } from "../agent/networks/encryption/cases.ts";
import { Guest } from "./guest.ts";

const { GUEST_IMAGE: image, GUEST_DIRECTORY: keptDirectory } = process.env;
const PROGRAM = "/root/encryption-host.mjs";
const PLUGINS = "/usr/lib/cni";

let directory: string;
let guest: Guest;

test.before(async () => {
  directory = await mkdtemp(join(tmpdir(), "mesarch-guest-"));
  const entryPoints = [join(import.meta.dirname, "encryption-host.ts")];
  await build({ entryPoints, bundle: true, platform: "node", format: "esm", outfile: join(directory, "files", PROGRAM) });
  guest = await Guest.open(image!, keptDirectory ?? join(directory, "guest"));
  await guest.upload(join(directory, "files"));
});

test.after.always(async () => {
  if (keptDirectory === undefined) await guest?.powerOff();
  else guest?.disconnect();
  await rm(directory, { recursive: true, force: true });
});

async function startHost(t: ExecutionContext, name: string): Promise<Host> {
  const socket = `/root/${name}.sock`;
  const start = `mount -t tmpfs tmpfs /run; exec node ${PROGRAM} ${socket}`;
  await guest.sh(`rm -f ${socket}; systemd-run --collect --unit=${name} unshare --net --mount sh -ec '${start}'`);
  t.teardown(() => guest.sh(`systemctl stop ${name}`));
  await guest.until(`[ -S ${socket} ]`);
  const call = async (name: string, args: readonly unknown[]): Promise<unknown> => {
    const body = Buffer.from(JSON.stringify({ name, args })).toString("base64");
    const { result, error } = JSON.parse(await guest.sh(`echo ${body} | base64 -d | curl -sS --unix-socket ${socket} -d @- http://host`));
    if (error !== undefined) throw new Error(error);
    return result;
  };
  // With a function named `then`, the proxy would be taken for a promise.
  return new Proxy({}, { get: (_, name: string) => (name === "then" ? undefined : (...args: unknown[]) => call(name, args)) }) as Host;
}

for (const [title, run] of Object.entries(CASES)) {
  test(title, async (t) => {
    const [a, b] = await Promise.all([startHost(t, "host-a"), startHost(t, "host-b")]);
    await connect(a, b, PLUGINS);
    await run(t, a, b, PLUGINS);
    // wireguard-go does not follow the MTU of a device in another namespace, so only this test can show it.
    t.regex(await b.sh("nstat --ignore --noupdate --zeros IpFragCreates"), /IpFragCreates +0 /);
  });
}
