/** Agents that become unreachable and then return or are marked gone, a slow etcd, and wall clock jumps on all hosts. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test from "ava";
import { epochText } from "../../../src/util/base/epoch.ts";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { TaskStatus_Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { Agent, ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { TcpProxy } from "../../support/fakes/tcp-proxy.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { sharedCluster } from "../shared-cluster.ts";
import { flaws, jobs, newIds, services } from "../traffic.ts";

/** An agent that only waits for a processor must not become unreachable. */
const PING_TIMEOUT_MS = 8_000;
const DAY_MS = 86_400_000;

const etcd = await EtcdCluster.start({ members: 1, heartbeatMs: 100, startTimeoutMs: WAIT_TIMEOUT_MS });
const store = await TcpProxy.start(Number(new URL(etcd.endpoints[0]!).port));
/** Contains the offset of the daemons' clocks, in milliseconds. See wall-clock-shift.ts. */
const clockFile = join(mkdtempSync(join(tmpdir(), "mesarch-clocks-")), "shift");
const pings = ["--agent-ping-interval=500ms", `--agent-ping-timeout=${PING_TIMEOUT_MS}ms`, "--unreachable-per-minute=1"];
const shared = sharedCluster({
  masters: 2,
  etcd,
  masterFlags: [`--etcd-endpoints=http://127.0.0.1:${store.port}`, ...pings],
  env: { NODE_OPTIONS: `--import=${new URL("../../support/time/wall-clock-shift.ts", import.meta.url).href}`, WALL_CLOCK_SHIFT: clockFile },
});
test.after.always("stop etcd", async () => {
  await store[Symbol.asyncDispose]();
  await etcd[Symbol.asyncDispose]();
  rmSync(dirname(clockFile), { recursive: true });
});

test.serial("a silent agent becomes unreachable after the ping timeout, and returns with the same task processes (5.5, 7.4, I9)", async (t) => {
  const cluster = shared();
  const [agent] = cluster.agents as readonly [Agent];
  await using scheduler = await cluster.scheduler();
  const onAgent = await services(cluster, scheduler, 2, agent.name);
  const elsewhere = await services(cluster, scheduler, 1, "agent-2");
  const since = performance.now();
  agent.pause();
  await scheduler.untilAll(onAgent, "TASK_UNREACHABLE");
  t.true(performance.now() - since > PING_TIMEOUT_MS / 2);
  t.is((await cluster.operator.status()).agentsUnreachable, 1);
  t.deepEqual(await cluster.witnesses.disturbed(onAgent), []);
  const updateCount = scheduler.updates.items.length;
  agent.resume();
  await scheduler.updates.until("both tasks are reported as running again", (all) =>
    onAgent.every((id) => all.slice(updateCount).some((status) => status.taskId?.value === id)),
  );
  for (const id of onAgent) {
    t.deepEqual(scheduler.states(id), ["TASK_RUNNING", "TASK_UNREACHABLE", "TASK_RUNNING"]);
    t.is(scheduler.told(id).at(-1)!.reason, TaskStatus_Reason.REASON_AGENT_REREGISTERED);
  }
  t.deepEqual(await cluster.witnesses.disturbed([...onAgent, ...elsewhere]), []);
  t.deepEqual(scheduler.states(elsewhere[0]!), ["TASK_RUNNING"]);
});

test.serial("an agent that is unreachable during a failover registers with the new leader and keeps its tasks (5.5, 7.5, I22)", async (t) => {
  const cluster = shared();
  const [agent] = cluster.agents as readonly [Agent];
  await using scheduler = await cluster.scheduler();
  const [id] = (await services(cluster, scheduler, 1, agent.name)) as [string];
  agent.pause();
  await scheduler.until(id, "TASK_UNREACHABLE");
  const leader = await cluster.leader();
  await cluster.kill(leader);
  t.deepEqual(await flaws(cluster, scheduler, await jobs(cluster, scheduler, 4)), []);
  agent.resume();
  await scheduler.updates.until(`${id} runs again`, () => scheduler.states(id).at(-1) === "TASK_RUNNING");
  t.deepEqual(await cluster.witnesses.disturbed([id]), []);
  leader.start();
  await cluster.whole();
});

test.serial("a launch whose agent was declared unreachable never starts late (6.2, I8)", async (t) => {
  const cluster = shared();
  const [agent] = cluster.agents as readonly [Agent];
  await using scheduler = await cluster.scheduler({ acknowledge: true });
  const [first] = (await services(cluster, scheduler, 1, agent.name)) as [string];
  const [late] = newIds("late", 1) as [string];
  // Freeze the agent between its offer and the launch.
  const launching = scheduler.launch([cluster.witnesses.task(late)], { on: agent.name });
  agent.pause();
  await launching;
  await scheduler.until(late, "TASK_UNREACHABLE");
  agent.resume();
  await scheduler.updates.until(`the end of ${late}`, () => /DROPPED|GONE|RUNNING/.test(scheduler.states(late).at(-1)!));
  // The launch was delivered before the freeze or not at all: the task either started once and was reported, or never started.
  const runs = scheduler.states(late).at(-1) === "TASK_RUNNING";
  if (runs) await cluster.witnesses.started([late]);
  t.is(cluster.witnesses.starts(late).length, runs ? 1 : 0);
  t.deepEqual(await cluster.witnesses.disturbed([first]), []);
  t.deepEqual(scheduler.disorder(), []);
});

/** Resolves when every running process shows its time shifted by `ms`. */
async function shiftClocks({ masters, agents }: ProcessCluster, ms: number): Promise<void> {
  writeFileSync(clockFile, String(ms));
  const running = [...masters, ...agents].filter((each) => each.running);
  await Promise.all(
    running.map(async (each) => {
      const since = each.stderr.items.length;
      each.kill("SIGUSR2");
      await each.stderr.until(`the clock of ${each.name} shifted`, (lines) => lines.slice(since).includes(`wall clock shifted by ${ms} ms`));
    }),
  );
}

test.serial("11.2 clock jumps of years lose no task, depose no leader and shorten no grace period", async (t) => {
  const cluster = shared();
  t.teardown(() => shiftClocks(cluster, 0));
  await using scheduler = await cluster.scheduler();
  const surviving = await services(cluster, scheduler, 3);
  const [stubborn] = newIds("stubborn", 1) as [string];
  await scheduler.launch([cluster.witnesses.task(stubborn, { stubborn: true })]);
  await cluster.witnesses.started([stubborn]);
  const leader = await cluster.leader();
  const known = leader.log.length;
  const { epoch } = cluster.operator.leader!;

  const done: string[] = [];
  for (const ms of [400 * DAY_MS, -900 * DAY_MS]) {
    await shiftClocks(cluster, ms);
    done.push(...(await jobs(cluster, scheduler, 6)));
    t.deepEqual(await flaws(cluster, scheduler, done), []);
  }
  const shownAt = cluster.agents.flatMap(({ log }) => log.map(({ time }) => Date.parse(time) - Date.now()));
  t.true(Math.max(...shownAt) > 300 * DAY_MS && Math.min(...shownAt) < -800 * DAY_MS, "the daemons saw the jumps");
  t.is(epochText((await cluster.operator.leaderHistory({ limit: 1 }))[0]!.epoch!), epochText(epoch), "the leader did not change");
  // A leader that took a jump for a stall of etcd would find its lease expired. Short stalls also occur on a busy disk.
  t.deepEqual(
    leader.log.slice(known).filter(({ msg }) => msg === "leadership ended"),
    [],
  );

  const killedAt = performance.now();
  await scheduler.kill(stubborn, 2_000);
  await shiftClocks(cluster, 10 * DAY_MS);
  await scheduler.until(stubborn, "TASK_KILLED");
  t.true(performance.now() - killedAt >= 2_000, "the grace period lasts two seconds of real time");

  await cluster.kill(leader);
  await shiftClocks(cluster, -10 * DAY_MS);
  await cluster.operator.nextLeader(epoch);
  done.push(...(await jobs(cluster, scheduler, 6)));
  t.deepEqual(await flaws(cluster, scheduler, done), []);
  for (const id of surviving) t.true(cluster.witnesses.runs(id) && cluster.witnesses.starts(id).length === 1, id);
});

test.serial(
  "3.6 a slow etcd delays launches but deposes no leader; after 500 ms without a response the leader stalls until one arrives",
  async (t) => {
    const cluster = shared();
    t.teardown(() => store.delayAnswers(0));
    await using scheduler = await cluster.scheduler();
    const surviving = await services(cluster, scheduler, 2);
    const epoch = epochText(cluster.operator.leader!.epoch);
    const leader = await cluster.leader();
    const done: string[] = [];

    // The long delay comes first, because a lasting one counts as distance, and the leader then waits longer (3.23).
    const since = leader.stderr.items.length;
    store.delayAnswers(900);
    const launched = jobs(cluster, scheduler, 4);
    // On a busy machine the leader may have stalled before, and then logs further stalls as a summary.
    await leader.logged(/^stalled: etcd does not answer|the leader was stalled repeatedly/, since);
    done.push(...(await launched));
    await leader.logged(/etcd answers again|the leader was stalled repeatedly/, since);
    t.deepEqual(await flaws(cluster, scheduler, done), []);

    store.delayAnswers(300);
    for (let n = 0; n < 3; n += 1) done.push(...(await jobs(cluster, scheduler, 4)));
    t.deepEqual(await flaws(cluster, scheduler, done), []);

    store.delayAnswers(0);
    done.push(...(await jobs(cluster, scheduler, 4)));
    t.deepEqual(await flaws(cluster, scheduler, done), []);
    for (const id of surviving) t.true(cluster.witnesses.runs(id), id);
    t.is(epochText((await cluster.operator.leaderHistory({ limit: 1 }))[0]!.epoch!), epoch, "the leader did not change");
  },
);

// This test comes last, because it permanently retires an agent id.
test.serial("an agent marked gone has its tasks reported as GONE_BY_OPERATOR, kills them on return, and cannot rejoin (I21, I22)", async (t) => {
  const cluster = shared();
  const [, agent] = cluster.agents as readonly [Agent, Agent];
  await using scheduler = await cluster.scheduler();
  const onAgent = await services(cluster, scheduler, 2, agent.name);
  const elsewhere = await services(cluster, scheduler, 2, "agent-1");
  await cluster.kill(agent);
  const refused = await cluster.command("agent", "gone", agent.name);
  t.is(refused.code, 4);
  t.regex(refused.err, /--yes/);
  t.is((await cluster.command("agent", "gone", agent.name, "--yes")).code, 0);
  await scheduler.untilAll(onAgent, "TASK_GONE_BY_OPERATOR");
  for (const id of onAgent) t.true(cluster.witnesses.runs(id));

  agent.start();
  await cluster.witnesses.ended(onAgent);
  t.is((await agent.exited).code, 0);
  t.regex(agent.stderr.items.join("\n"), /told this agent to stop \(gone\)/);
  t.deepEqual(await cluster.witnesses.disturbed(elsewhere), []);
  const logged = agent.stderr.items.length;
  agent.start();
  await agent.exited;
  t.true(agent.stderr.items.slice(logged).some((line) => line.includes("told this agent to stop (gone)")));
  t.deepEqual(scheduler.disorder(), []);
});
