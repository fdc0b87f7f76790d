/** The encrypted tunnel on two hosts that are network namespaces. `scripts/guest` runs the same cases with the kernel's WireGuard. */
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { UserspaceWireGuard } from "../../../support/hosts/container-tools.ts";
import { missingProgram } from "../../../support/hosts/host-programs.ts";
import { RemoteModule } from "../../../support/hosts/remote-module.ts";
import { PATH } from "../firewall-site.ts";
import { IsolatedHost, PLUGINS } from "../isolated-host.ts";
import { A, BOTH, CASES, connect, ENCRYPTED, type Host } from "./cases.ts";

const Tools = { missing: IsolatedHost.missing ?? UserspaceWireGuard.missing ?? missingProgram("bridge", "tcpdump", "curl") };
const onHosts = test.serial.skipIf(Tools.missing);

/** `kernel` is the folder with a stand-in for `ip`. */
function startHost(t: ExecutionContext, kernel: "userspace" | "no-wireguard"): Host {
  const path = `PATH=${join(import.meta.dirname, kernel)}:${PATH}`;
  const wrapper = ["env", path, "unshare", "--net", "--mount", "sh", "-ec", 'mount -t tmpfs tmpfs /run; exec "$@"', "sh"];
  const module = new RemoteModule(wrapper, import.meta.resolve("./host.ts"));
  t.teardown(() => module.end("SIGKILL"));
  return module.functions();
}

for (const [title, run] of Object.entries(CASES)) {
  onHosts(title, async (t) => {
    const [a, b] = [startHost(t, "userspace"), startHost(t, "userspace")];
    await connect(a, b, PLUGINS);
    await run(t, a, b, PLUGINS);
  });
}

onHosts("26.4 a host that cannot encrypt reports why, and gives up its plain tunnel", async (t) => {
  const [a, b] = [startHost(t, "no-wireguard"), startHost(t, "userspace")];
  const refusal = { message: /the network is encrypted, but the host's kernel lacks WireGuard/ };
  await connect(a, b, PLUGINS);
  t.is(await a.publicKey(), undefined);
  await t.throwsAsync(a.check(ENCRYPTED), refusal);
  await Promise.all([a.apply(1, BOTH), b.apply(2, BOTH)]);
  t.is(await a.paths(), "ok");

  await t.throwsAsync(a.apply(1, BOTH, ENCRYPTED, { 2: await b.publicKey() }), refusal);
  t.notRegex(await a.sh("ip link"), /mesarch-vx/);
  await t.throwsAsync(a.sh("ip route get 10.208.2.2 2> /dev/null"), undefined, "the default route does not take the range's packets");
  t.is(await b.paths(), "blocked");
  t.deepEqual(JSON.parse(await a.sh("cat /run/first/cluster-network")).routes, [], "an older agent finds no routes");

  // The route that discards the range is no conflict for the next agent.
  await a.sh("rm -r /run/first");
  await a.open(A, PLUGINS);
  await a.check();
  await a.sh("ip route add blackhole 10.99.0.0/16");
  await a.apply(1, BOTH);
  t.is(await a.sh("ip route show type blackhole"), "blackhole 10.99.0.0/16");
  t.is(await a.paths(), "ok");
});
