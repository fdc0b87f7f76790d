/** Names and checks of containers, on a real master and agent. The network `lab` exists only inside each namespace, so the host cannot reach it. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { commandTask, connectScheduler, isTerminal, scalarResource, taskStateName } from "../../../src/sdk/index.ts";
import {
  ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as ContainerType,
  ExecutorInfo_Type as ExecutorType,
  Offer_Operation_Type as OperationType,
  type TaskInfo,
  type TaskStatus,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { buildImage, missingPrerequisite, makeLayer, TestRegistry } from "../../agent/images/image-world.ts";
import { IsolatedHost } from "../../agent/networks/isolated-host.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import type { TestScheduler } from "../../support/test-scheduler.ts";

const Host = { missing: Runc.missing ?? missingPrerequisite ?? IsolatedHost.missing };
const onHost = test.serial.skipIf(Host.missing);

/** As in many images, resolv.conf is a symbolic link without a target. */
const ROOT = `chmod 755 .; mkdir bin etc; cp $BUSYBOX bin/busybox
  for name in sh cat hostname httpd head stat sleep; do ln -s busybox bin/$name; done
  ln -s ../run/systemd/resolve/stub-resolv.conf etc/resolv.conf; echo up > index.html`;
const PLUGIN = `#!/bin/sh
  [ "$CNI_COMMAND" = ADD ] || exit 0
  nsenter --net="$CNI_NETNS" ip address add 10.55.0.7/32 dev lo && echo '{"ips": [{"address": "10.55.0.7/32"}]}'`;
const LAB = { type: ContainerType.MESOS, networkInfos: [{ name: "lab" }] };

let directory: string, cluster: ProcessCluster, scheduler: TestScheduler, registry: TestRegistry, image: string;
let tasks = 0;

test.before(async () => {
  if (Host.missing) return;
  directory = mkdtempSync(join(tmpdir(), "mesarch-names-"));
  const cni = join(directory, "cni");
  mkdirSync(cni);
  writeFileSync(join(cni, "lab"), PLUGIN, { mode: 0o755 });
  writeFileSync(join(cni, "lab.conf"), JSON.stringify({ name: "lab", type: "lab" }));
  registry = await TestRegistry.start();
  image = await registry.push("app", buildImage([await makeLayer(ROOT)], { Env: ["PATH=/bin"] }));
  const agentFlags = [`--network-cni-config-dir=${cni}`, `--network-cni-plugins-dir=${cni}`, "--default-container-dns=10.55.0.53"];
  // The agent inherits it.
  process.umask(0o027);
  cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 }, workDirectory: directory, agentFlags });
  scheduler = await cluster.scheduler({ user: "root" });
});

test.after.always(async () => {
  await cluster?.heal();
  await cluster?.[Symbol.asyncDispose]();
  await registry?.[Symbol.asyncDispose]();
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
});

const docker = (network: DockerNetwork, parameters: Record<string, string> = {}): object => ({
  type: ContainerType.DOCKER,
  docker: { image, network, parameters: Object.entries(parameters).map(([key, value]) => ({ key, value })) },
});
const idOf = (status: TaskStatus): string => status.containerStatus!.containerId!.value!;
const outputOf = (status: TaskStatus, name = "stdout"): string =>
  readFileSync(join(cluster.agents[0]!.workDirectory, "sandboxes", idOf(status), name), "utf8").trim();

function taskOf(command: string, container?: object, port?: number): TaskInfo {
  const task = commandTask({ id: `task-${(tasks += 1)}`, command, cpus: 0.1, mem: 64, ...(port && { healthCheck: { port, path: "/" } }) });
  const healthCheck = task.healthCheck && {
    ...task.healthCheck,
    delaySeconds: 0,
    intervalSeconds: 0.2,
    gracePeriodSeconds: 0,
    consecutiveFailures: 100_000,
  };
  return { ...task, healthCheck, container: container && ContainerInfo.fromPartial(container) };
}

async function run(command: string, container: object): Promise<{ id: string; out: string }> {
  const task = taskOf(command, container);
  await scheduler.launch([task]);
  const status = await eventually("the end of the task", () => scheduler.told(task.taskId!.value!).find(({ state }) => isTerminal(state!)));
  if (taskStateName(status.state) !== "TASK_FINISHED") throw new Error(`${status.message} ${outputOf(status, "stderr")}`);
  return { id: idOf(status), out: outputOf(status) };
}

onHost("a container on its own network is named by its id, with or without an image", async (t) => {
  for (const container of [LAB, docker(DockerNetwork.HOST, { net: "lab", tmpfs: "/run" })]) {
    const { id, out } = await run('echo $(hostname) "$HOSTNAME" $(cat /etc/hostname) $(hostname -i); cat /etc/resolv.conf', container);
    t.is(out.split("\n")[0], `${id} ${id} ${id} 10.55.0.7`);
    t.deepEqual(out.match(/^nameserver.*/gm), ["nameserver 10.55.0.53"]);
  }
});

onHost("Docker's parameters for names take effect", async (t) => {
  const parameters = {
    net: "lab",
    h: "web",
    domainname: "corp.test",
    "add-host": "db:10.55.0.9",
    dns: "10.55.0.54",
    "dns-search": "a.test",
    "dns-opt": "ndots:2",
  };
  const { out } = await run("hostname; cat /proc/sys/kernel/domainname /etc/hosts /etc/resolv.conf", docker(DockerNetwork.HOST, parameters));
  t.deepEqual(
    out.split("\n").filter((line) => !line.includes("localhost")),
    ["web", "corp.test", "10.55.0.9 db", "10.55.0.7 web.corp.test web", "search a.test", "options ndots:2", "nameserver 10.55.0.54"],
  );
});

onHost("the name files are readable by all, writable up to a bound, and never the host's own", async (t) => {
  const before = readFileSync("/etc/hosts", "utf8");
  const script = `cd /etc; echo "$HOSTNAME" $(stat -L -c %a hosts hostname resolv.conf)
    for file in hosts hostname resolv.conf; do echo >> $file && echo written; done
    head -c 3000000 /dev/zero >> hostname || echo full`;
  t.is((await run(script, docker(DockerNetwork.HOST))).out, `${hostname()} 644 644 644\nwritten\nwritten\nwritten\nfull`);
  t.is(readFileSync("/etc/hosts", "utf8"), before);
  t.regex((await run(script, docker(DockerNetwork.NONE, { "read-only": "true" }))).out, /^\w{32} 644 644 644\nfull$/);
});

onHost("health checks reach a server inside its network, also after the agent was killed", async (t) => {
  const serve = (address: string): string =>
    `cd "$MESOS_SANDBOX"; httpd -f -p ${address}:8080 -h / & until [ -e stop ]; do sleep 0.1; done; kill $!; sleep 1000`;
  const servers = [
    taskOf(serve("127.0.0.1"), docker(DockerNetwork.NONE), 8080),
    taskOf(serve("10.55.0.7"), docker(DockerNetwork.HOST, { net: "lab" }), 8080),
  ];
  const latest = ({ taskId }: TaskInfo): TaskStatus | undefined => scheduler.told(taskId!.value!).at(-1);
  await scheduler.launch(servers);
  await eventually("healthy servers", () => servers.every((server) => latest(server)?.healthy === true));
  await cluster.kill(cluster.agents[0]!);
  writeFileSync(join(cluster.agents[0]!.workDirectory, "sandboxes", idOf(latest(servers[0]!)!), "stop"), "");
  cluster.agents[0]!.start();
  const failures = (): TaskStatus[] => scheduler.told(servers[0]!.taskId!.value!).filter(({ healthy }) => healthy === false);
  const before = failures().length;
  await eventually("failed checks of the stopped server", () => failures().length > before + 5);
  t.regex(failures().at(-1)!.message!, /Connection refused/);
  t.true(latest(servers[1]!)!.healthy);
});

onHost("the tasks of a group have the group's name, and are checked inside its network", async (t) => {
  await using session = await connectScheduler({ masters: cluster.addresses, framework: { name: "groups", user: "root" } });
  const show = 'echo $(hostname) "$HOSTNAME" $(hostname -i)';
  const inImage = { type: ContainerType.MESOS, mesos: { image: { type: 2, docker: { name: image } } } };
  const members = [taskOf(`${show}; httpd -f -p 127.0.0.1:8080 -h /`, inImage, 8080), taskOf(`${show}; sleep 1000`, undefined, 8080)];
  const resources = [scalarResource("cpus", 0.1), scalarResource("mem", 32), scalarResource("disk", 1)];
  const executor = { executorId: { value: "pod" }, type: ExecutorType.DEFAULT, resources, container: ContainerInfo.fromPartial(LAB) };
  const healthy = new Map<string, TaskStatus>();
  let isLaunched = false;
  for await (const event of session.events) {
    if (event.type === "offers" && !isLaunched) {
      isLaunched = true;
      const [{ id, agentId }] = event.offers;
      const taskGroup = { tasks: members.map((task) => ({ ...task, agentId })) };
      await session.accept([id!.value!], [{ type: OperationType.LAUNCH_GROUP, launchGroup: { executor, taskGroup } }]);
    }
    if (event.type !== "update") continue;
    t.false(isTerminal(event.status.state!), event.status.message);
    await session.acknowledge(event.status);
    if (event.status.healthy === true) healthy.set(event.status.taskId!.value!, event.status);
    if (healthy.size === members.length || isTerminal(event.status.state!)) break;
  }
  for (const status of healthy.values()) {
    const group = status.containerStatus!.containerId!.parent!.value;
    t.is(await eventually("its output", () => outputOf(status) || undefined), `${group} ${group} 10.55.0.7`);
  }
});
