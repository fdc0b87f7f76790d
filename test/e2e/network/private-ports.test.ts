/** A cluster of `mesarch setup` with two hosts, and two other machines on their network. Each test continues from the previous one. */
import test from "ava";
import { CONTAINER_AGENT, ContainerHosts, installContainerTools } from "../../support/hosts/container-tools.ts";
import { eventually } from "../../support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts } from "../../support/hosts/isolated-hosts.ts";
import type * as Probes from "../../support/hosts/port-probes.ts";
import type { Remote } from "../../support/hosts/remote-module.ts";

const [PRIVATE, PUBLIC, OTHER_PROGRAM] = [31_000, 31_001, 31_002];
const PROBES = import.meta.resolve("../../support/hosts/port-probes.ts");
const SERVER = `for (const port of [${PRIVATE}, ${PUBLIC}]) net.createServer((socket) => socket.on("error", () => {}).end("hello")).listen(port)`;
const PORT_RULES = "{ iptables-save; ip6tables-save; } | grep -E 'MESARCH-[PS][0-9a-f]{8}' || :";

let master: IsolatedHost, worker: IsolatedHost;
let member: Remote<typeof Probes>, allowed: Remote<typeof Probes>, outsider: Remote<typeof Probes>;
let end: (() => Promise<void>) | undefined;

const step = test.serial.skipIf(ContainerHosts.missing);

/** Returns whether the outsider, the other host and the allowed machine reach the private port. */
async function access(): Promise<boolean[]> {
  const reaching = [member, allowed].map((machine) => machine.reaches(worker.address, PRIVATE));
  return [!(await outsider.isDropped(worker.address, PRIVATE)), ...(await Promise.all(reaching))];
}

test.before(async () => {
  if (ContainerHosts.missing) return;
  const site = await isolatedHosts(4, { runsContainers: true });
  end = site.end;
  [master, worker] = site.hosts;
  [member, allowed, outsider] = [0, 2, 3].map((index) => site.hosts[index]!.load<typeof Probes>(PROBES));
  master.write("/etc/mesarch/master.yaml", "warm-up: false\n");
  for (const host of [master, worker]) {
    host.write("/etc/mesarch/agent.yaml", CONTAINER_AGENT);
    await installContainerTools(host);
  }
  const token = (await master.sh(`mesarch setup --without cron,ingress --allow ${site.hosts[2]!.address}`)).split(" ").at(-1)!;
  await worker.sh(`mesarch join ${master.address} --token ${token}`);
});

test.after.always(() => end?.());

step("19.6 an outsider never reaches a task's private port, but it reaches a public one and other programs", async (t) => {
  const portDefinitions = [{ port: PRIVATE }, { port: PUBLIC, public: true }];
  const placement = { requirePorts: true, constraints: [["hostname", "IS", worker.name]] };
  master.write("/root/web.json", JSON.stringify({ id: "web", cmd: `exec node -e '${SERVER}'`, cpus: 0.5, mem: 128, portDefinitions, ...placement }));
  await worker.load<typeof Probes>(PROBES).listen(OTHER_PROGRAM);
  const responses = outsider.responsesUntilOpen(worker.address, PRIVATE, PUBLIC);
  await eventually("the service", () => master.sh("mesarch service apply web.json --wait 60s"));
  t.is(await responses, 0);
  t.deepEqual(await access(), [false, true, true]);
  t.true(await outsider.reaches(worker.address, OTHER_PROGRAM));
});

step("19.6 without a master, a restarted agent keeps the restriction, and restores it after a reload of the firewall", async (t) => {
  await master.sh("mesarch host stop master");
  await worker.sh("mesarch host stop agent");
  t.deepEqual(await access(), [false, true, true]);
  await worker.sh("iptables -t mangle -F; iptables -t mangle -X");
  t.true(await outsider.reaches(worker.address, PRIVATE));
  await worker.sh("mesarch host start agent");
  await eventually("the stored restriction", () => outsider.isDropped(worker.address, PRIVATE));
  t.deepEqual(await access(), [false, true, true]);
  await worker.sh("iptables -t mangle -F; iptables -t mangle -X");
  await eventually("the repair", () => outsider.isDropped(worker.address, PRIVATE));
  t.deepEqual(await access(), [false, true, true]);
});

step("19.6 unrestrict opens the port and leaves no rules, and restrict closes that of a running task", async (t) => {
  await master.sh("mesarch host start master");
  await eventually("the command", () => master.sh("mesarch network unrestrict"));
  for (const host of [master, worker]) await eventually("the removal of the rules", async () => (await host.sh(PORT_RULES)) === "");
  t.true(await outsider.reaches(worker.address, PRIVATE));
  await master.sh("mesarch network restrict");
  await eventually("the restriction", () => outsider.isDropped(worker.address, PRIVATE));
  t.true(await member.reaches(worker.address, PRIVATE));
});
