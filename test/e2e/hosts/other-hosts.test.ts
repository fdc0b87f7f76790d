/** Agents on different kinds of hosts. Each runs a task that survives one shared leader failover and then exits. */
import { chmod, chown, mkdir, mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { exitStatus } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { BusyBox, Container, type OtherHost, hostEnvironment, Posix, ServiceUser } from "../../support/hosts/other-hosts.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";
import type { TestScheduler } from "../../support/test-scheduler.ts";

const FullBtrfs: OtherHost = { missing: SmallDisk.missingBtrfs, command: [] };
const hosts = [Container, BusyBox, ServiceUser, FullBtrfs, Posix].filter(({ missing }) => !missing);
const nameOf = (host: OtherHost): string => `agent-${hosts.indexOf(host) + 1}`;

const resources = new AsyncDisposableStack();
let cluster: ProcessCluster;
let scheduler: TestScheduler;
let disk: SmallDisk | undefined;

async function start(): Promise<void> {
  const workDirectory = await mkdtemp(join(tmpdir(), "mesarch-hosts-"));
  resources.defer(() => rm(workDirectory, { recursive: true, force: true }));
  await chmod(workDirectory, 0o755);
  if (!ServiceUser.missing) {
    const own = join(workDirectory, nameOf(ServiceUser));
    await mkdir(own);
    await chown(own, ServiceUser.id, ServiceUser.id);
  }
  disk = FullBtrfs.missing ? undefined : resources.use(await SmallDisk.mount(128, "btrfs"));
  if (disk !== undefined) await symlink(disk.directory, join(workDirectory, nameOf(FullBtrfs)));

  // Each master also runs on a different kind of host.
  const env = hostEnvironment({ m1: Container, m2: ServiceUser, ...Object.fromEntries(hosts.map((host) => [nameOf(host), host])) });
  cluster = resources.use(await ProcessCluster.start({ masters: 2, agents: hosts.length, etcd: { members: 1 }, workDirectory, env }));
  await chmod(cluster.directory, 0o755);
  await chmod(join(cluster.directory, "evidence"), 0o777);
  scheduler = resources.use(await cluster.scheduler());
}

async function failover(): Promise<void> {
  const names = hosts.map(nameOf);
  const user = { user: ServiceUser.name };
  await Promise.all(
    hosts.map((host) => scheduler.launch([cluster.witnesses.task(nameOf(host), host === ServiceUser ? user : {})], { on: nameOf(host) })),
  );
  await scheduler.untilAll(names, "TASK_RUNNING");
  await disk?.fill();
  await cluster.kill(await cluster.leader());
  await cluster.whole();
  await disk?.makeRoom();
}

test.before("a failover", async () => {
  if (hosts.length === 0) return;
  await start();
  await failover().catch(async (error: unknown) => {
    console.error(await cluster.story());
    throw error;
  });
});
test.afterEach.always(async (t) => {
  if (!t.passed) console.error(`--- ${t.title}\n${await cluster.story()}`);
});
test.after.always("release the resources", () => resources.disposeAsync());

/** Uses the task's heartbeats to check that it is alive, because its pid may belong to another PID namespace. */
async function runsOnAndEnds(t: ExecutionContext, host: OtherHost, shortcoming: RegExp): Promise<void> {
  const id = nameOf(host);
  const { witnesses, operator } = cluster;
  const agent = (await operator.agents()).find(({ record }) => record?.info?.hostname === id);
  const { shortcomings = "", limits = "" } = agent?.record ?? {};
  t.regex(shortcomings, shortcoming);
  t.regex(
    limits,
    shortcomings.includes("control groups are not available") ? /^cpu limits: refused; / : /^cpu shares, cpu limits, memory.*: enforced; /,
  );
  t.regex(limits, /; disk: counted, not enforced\b/);
  const beats = witnesses.beats(id);
  await eventually("a heartbeat under the new leader", () => witnesses.beats(id) > beats);
  witnesses.end(id, 7);
  t.is(exitStatus(await scheduler.until(id, "TASK_FAILED")), 7);
  t.deepEqual([witnesses.starts(id).length, witnesses.signals(id), scheduler.disorder()], [1, 0, []]);
}

test.serial.skipIf(Container.missing)("in a container as its first process (needs root)", async (t) => {
  t.is(cluster.masters[0]!.log[0]?.["pid"], 1);
  await runsOnAndEnds(t, Container, /control groups are not available/);
});

test.serial.skipIf(BusyBox.missing)("with the tools of BusyBox (needs root and busybox)", async (t) => {
  await runsOnAndEnds(t, BusyBox, /env has no option --default-signal/);
});

test.serial.skipIf(ServiceUser.missing)("as a service user with umask 077 (needs root, and a checkout that others can read)", async (t) => {
  await runsOnAndEnds(t, ServiceUser, /tasks can only run as nobody/);
});

test.serial.skipIf(FullBtrfs.missing)("on a btrfs that is full during the failover (needs root, loop devices and mkfs.btrfs)", async (t) => {
  await runsOnAndEnds(t, FullBtrfs, /^$/);
});

test.serial.skipIf(Posix.missing)("without /proc, and with the tools of POSIX; its agent is killed and restarted (needs root)", async (t) => {
  const agent = cluster.agents[hosts.indexOf(Posix)]!;
  const [ended, killed] = ["ended-meanwhile", "killed-meanwhile"];
  await scheduler.launch(
    [ended, killed].map((id) => cluster.witnesses.task(id)),
    { on: agent.name },
  );
  await scheduler.untilAll([ended, killed], "TASK_RUNNING");
  await eventually("the task has set its trap", () => cluster.witnesses.starts(killed).length === 1);
  await cluster.kill(agent);
  cluster.witnesses.end(ended, 3);
  await scheduler.kill(killed);
  agent.start();
  t.is(exitStatus(await scheduler.until(ended, "TASK_FAILED")), 3);
  t.is(exitStatus(await scheduler.until(killed, "TASK_KILLED")), 143);
  t.is(cluster.witnesses.signals(killed), 1);
  await runsOnAndEnds(t, Posix, /because there is no \/proc/);
});
