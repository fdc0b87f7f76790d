/** What another machine finds on a host of `mesarch setup`, with this machine's control groups. The guest runs the same scan on version 2. */
import { join } from "node:path";
import test from "ava";
import { writeImage } from "../../guest/production.ts";
import { CONTAINER_AGENT, ContainerHosts, installContainerTools } from "../../support/hosts/container-tools.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { isolatedHosts } from "../../support/hosts/isolated-hosts.ts";
import { assertOnlyDocumentedPorts, startListeners } from "../../support/hosts/outside-scan/scan.ts";

const Host = { missing: ContainerHosts.missing ?? missingProgram("haproxy", "unbound") };

test.skipIf(Host.missing)("19.6 an outsider finds only the documented and the public ports, whatever a task's owner and network", async (t) => {
  const site = await isolatedHosts(1, { runsContainers: true });
  t.teardown(site.end);
  const [host] = site.hosts;
  host.write("/etc/mesarch/master.yaml", "warm-up: false\n");
  host.write("/etc/mesarch/agent.yaml", CONTAINER_AGENT);
  await installContainerTools(host, ["containerd", "haproxy", "unbound"]);
  await writeImage(join(host.disk, "root/image"), join(host.disk, "var/images"));
  await host.sh("mesarch setup");
  const scanned = {
    address: host.address,
    image: "file:/var/images/busybox.tar",
    isSlow: false,
    sh: host.sh.bind(host),
    write: host.write.bind(host),
  };
  await assertOnlyDocumentedPorts(t, scanned, await startListeners(scanned));
});
