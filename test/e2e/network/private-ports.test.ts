/** A cluster of `mesarch setup` with two hosts, and two other machines on their network. Each test continues from the previous one. */
import test from "ava";
import { CONTAINER_AGENT, ContainerHosts, installContainerTools } from "../../support/hosts/container-tools.ts";
import { eventually } from "../../support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts } from "../../support/hosts/isolated-hosts.ts";
import type * as Probes from "../../support/hosts/port-probes.ts";
import type { Remote } from "../../support/hosts/remote-module.ts";

const [PRIVATE, PUBLIC, OTHER_PROGRAM] = [31_000, 31_001, 31_002];
const PROBES = import.meta.resolve("../../support/hosts/port-probes.ts");
const [DATABASE, HTTPS] = [5_432, 443];
const serverFor = (...ports: number[]): string =>
  `for (const port of [${ports}]) net.createServer((socket) => socket.on("error", () => {}).end("hello")).listen(port)`;
const SERVER = serverFor(PRIVATE, DATABASE, HTTPS, PUBLIC);
const RELOAD = "iptables -t mangle -F; iptables -t mangle -X; nft delete $(nft list tables | grep mesarch-ports)";
const PORT_RULES = "{ iptables-save; ip6tables-save; nft list tables; } | grep -E 'MESARCH-[PS][0-9a-f]{8}|mesarch-ports' || :";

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
  const placement = { listenPorts: [{ port: HTTPS, public: true }], requirePorts: true, constraints: [["hostname", "IS", worker.name]] };
  master.write("/root/web.json", JSON.stringify({ id: "web", cmd: `exec node -e '${SERVER}'`, cpus: 0.5, mem: 128, portDefinitions, ...placement }));
  await worker.load<typeof Probes>(PROBES).listen(OTHER_PROGRAM);
  const responses = Promise.all([PRIVATE, DATABASE].map((port) => outsider.responsesUntilOpen(worker.address, port, PUBLIC)));
  await eventually("the service", () => master.sh("mesarch service apply web.json --wait 60s"));
  t.deepEqual(await responses, [0, 0]);
  t.deepEqual([await outsider.reaches(worker.address, HTTPS), await member.reaches(worker.address, DATABASE)], [true, true]);
  t.deepEqual(await access(), [false, true, true]);
  t.true(await outsider.reaches(worker.address, OTHER_PROGRAM));
});

step("19.6 without a master, a restarted agent keeps the restriction, and restores it after a reload of the firewall", async (t) => {
  await master.sh("mesarch host stop master");
  await worker.sh("mesarch host stop agent");
  t.deepEqual(await access(), [false, true, true]);
  await worker.sh(RELOAD);
  t.true(await outsider.reaches(worker.address, PRIVATE));
  await worker.sh("mesarch host start agent");
  for (const port of [PRIVATE, DATABASE]) await eventually("the stored restriction", () => outsider.isDropped(worker.address, port));
  t.deepEqual(await access(), [false, true, true]);
  await worker.sh(RELOAD);
  for (const port of [PRIVATE, DATABASE]) await eventually("the repair", () => outsider.isDropped(worker.address, port));
  t.deepEqual(await access(), [false, true, true]);
});

step("19.6 unrestrict opens the port and leaves no rules, and restrict closes that of a running task", async (t) => {
  await master.sh("mesarch host start master");
  await eventually("the command", () => master.sh("mesarch network unrestrict"));
  for (const host of [master, worker]) await eventually("the removal of the rules", async () => (await host.sh(PORT_RULES)) === "");
  for (const port of [PRIVATE, DATABASE]) t.true(await outsider.reaches(worker.address, port));
  await master.sh("mesarch network restrict");
  for (const port of [PRIVATE, DATABASE]) await eventually("the restriction", () => outsider.isDropped(worker.address, port));
  t.true(await member.reaches(worker.address, PRIVATE));
});

step("19.6 an operator opens and closes a port that a running task of another framework has chosen", async (t) => {
  const server = `exec node -e '${serverFor(80, 81)}'`.replaceAll("'", "'\\''");
  await master.sh(`mesarch run --detach --name proxy --mem 128 --constraint hostname:IS:${worker.name} --public-port 81 '${server}'`);
  await eventually("the task", () => outsider.reaches(worker.address, 81));
  t.deepEqual([await outsider.isDropped(worker.address, 80), await member.reaches(worker.address, 80)], [true, true]);
  await master.sh("mesarch network publish proxy 80 --task proxy");
  await eventually("the public port", async () => !(await outsider.isDropped(worker.address, 80)));
  t.regex(await master.sh("mesarch network list 2>&1"), /task proxy: 80/);
  await master.sh("mesarch network unpublish proxy");
  await eventually("the private port", () => outsider.isDropped(worker.address, 80));
  await t.throwsAsync(master.sh("mesarch network unpublish misspelt"), { message: /no ports are published/ });
});

step("19.6 an agent that cannot close ports starts no task, unless it has the opt-out, and doctor says why", async (t) => {
  await worker.sh("mesarch host stop agent");
  await worker.sh(`echo "cgroups: 'off'" >> /etc/mesarch/agent.yaml; mesarch host start agent`);
  const run = `mesarch run --constraint hostname:IS:${worker.name} true 2>&1 && echo started || :`;
  t.regex(await master.sh(run), /cannot close the task's ports to outsiders, because its tasks have no control groups/);
  t.regex(await master.sh("mesarch doctor 2>&1 || :"), new RegExp(`the agent of ${worker.name} cannot close the ports of tasks`));
  await worker.sh("mesarch host stop agent; echo 'require-protection: false' >> /etc/mesarch/agent.yaml; mesarch host start agent");
  t.regex(await master.sh(run), /started$/);
});
