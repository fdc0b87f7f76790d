/** The rules for the control groups of tasks, with real packets. The left neighbour is in the cluster, and the right one is an outsider. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, rmdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { TENANT_IDS } from "../../../src/agent/containers/host/tenant-account.ts";
import type { RunGroup } from "../../../src/agent/networks/firewall/group-filter.ts";
import { missingUnless } from "../../support/prerequisites.ts";
import { eventually } from "../../support/time/eventually.ts";
import { firewallSite, type Machine, type Site } from "./firewall-site.ts";
import { IsolatedHost, PLUGINS } from "./isolated-host.ts";

const MOUNT = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"].find((path) => existsSync(join(path, "cgroup.controllers")));
const GroupSite = { missing: IsolatedHost.missing ?? missingUnless(MOUNT !== undefined, "cgroup v2") };
const onSite = test.serial.skipIf(GroupSite.missing);
const PROTOCOLS = ["tcp", "udp"] as const;
const [DATABASE, WEB, OTHER] = [5_432, 443, 8_080];

/** The process is in a child of the run's group, as that of a container is. */
async function startTask(t: ExecutionContext, site: Site, publicPorts: RunGroup["publicPorts"] = []): Promise<[Machine, RunGroup]> {
  const runId = randomBytes(16).toString("hex");
  const directory = join(MOUNT!, `mesarch-test-${runId}`);
  await mkdir(join(directory, "container"), { recursive: true });
  t.teardown(() => eventually("the removal of the group", () => rmdir(join(directory, "container")).then(() => rmdir(directory).then(() => true))));
  const task = site.startProcess();
  await writeFile(join(directory, "container", "cgroup.procs"), String(await task.pid()));
  return [task, { runId, directory, levels: [1, 2, 3, 4, 5, 6, 7, 8, 9], publicPorts }];
}

onSite("19.6 an outsider reaches a root task only on its public ports, and the host's other programs as before", async (t) => {
  const site = await firewallSite(t);
  const { host, left, right } = site;
  const [task, group] = await startTask(
    t,
    site,
    [OTHER, WEB].map((port) => ({ begin: port, end: port, protocol: "tcp" })),
  );
  const [neighbour, neighbourGroup] = await startTask(t, site);
  await host.restrict(`${left.ipv4} ${left.ipv6}`);
  t.is(await host.closeGroups([group, neighbourGroup]), undefined);
  await Promise.all([task.listen(DATABASE, WEB), neighbour.listen(OTHER), host.listen(22, 80), right.machine.listen(53)]);
  for (const family of ["ipv4", "ipv6"] as const) {
    const address = right.host[family];
    const checks = PROTOCOLS.flatMap((protocol) => [
      right.machine.isDropped(address, DATABASE, protocol),
      // The task's declaration does not open the port of another.
      right.machine.isDropped(address, OTHER, protocol),
      protocol === "tcp" ? right.machine.reaches(address, WEB) : right.machine.isDropped(address, WEB, protocol),
      right.machine.reaches(address, 22, protocol),
      right.machine.reaches(address, 80, protocol),
      left.machine.reaches(left.host[family], DATABASE, protocol),
      host.reaches(address, DATABASE, protocol),
      task.reaches(right[family], 53, protocol),
    ]);
    t.deepEqual(await Promise.all(checks), Array(checks.length).fill(true), family);
  }
});

onSite("19.6 a tenant's public port needs no allocation, and does not open that port for another tenant", async (t) => {
  const site = await firewallSite(t);
  const { host, right } = site;
  const ports = [{ begin: OTHER, end: OTHER + 1 }];
  const [task, group] = await startTask(t, site, ports);
  const withoutGroup = site.startProcess();
  await Promise.all([task.becomeUser(TENANT_IDS.first), withoutGroup.becomeUser(TENANT_IDS.first + 1)]);
  await Promise.all([task.listen(OTHER), withoutGroup.listen(OTHER + 1), host.restrict("")]);
  await host.closeGroups([group], [{ uid: TENANT_IDS.first, ports }]);
  for (const protocol of PROTOCOLS) {
    t.true(await right.machine.reaches(right.host.ipv4, OTHER, protocol));
    t.true(await right.machine.isDropped(right.host.ipv4, OTHER + 1, protocol));
  }
});

onSite("19.6 the rules for groups survive a task's end, return after a reload of the firewall, and end with the restriction", async (t) => {
  const site = await firewallSite(t);
  const { host, left, right } = site;
  const [task, group] = await startTask(t, site);
  await Promise.all([task.listen(DATABASE), host.restrict(left.ipv4)]);
  const groups = [group, { ...group, runId: "ended", directory: `${group.directory}-ended` }];
  const access = (): Promise<boolean[]> =>
    Promise.all([right.machine.isDropped(right.host.ipv4, DATABASE), left.machine.reaches(left.host.ipv4, DATABASE)]);
  t.is(await host.closeGroups(groups), undefined);
  t.deepEqual([await host.isClosed(group.runId), await host.isClosed("ended")], [true, false]);
  t.deepEqual(await access(), [true, true]);
  await host.sh("nft flush ruleset");
  t.true(await right.machine.reaches(right.host.ipv4, DATABASE));
  await host.closeGroups(groups);
  t.deepEqual(await access(), [true, true]);
  await host.unrestrict();
  await host.closeGroups(groups);
  t.notRegex(await host.sh("nft list tables"), /mesarch-ports/);
});

onSite("19.6 only the runs that the agent finds at its upgrade count as those of an earlier release", async (t) => {
  const { host } = await firewallSite(t);
  await host.sh(`echo '{"sources":"","iptables":[],"ip6tables":[]}' > /run/host-access`);
  await host.start(PLUGINS, ["old"]);
  await host.closeGroups([]);
  await host.start(PLUGINS, ["old", "new"]);
  t.deepEqual([await host.isEarlierRun("old"), await host.isEarlierRun("new")], [true, false]);
});
