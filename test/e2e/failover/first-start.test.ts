/** Two clusters on one store, told apart by their prefixes, from their first start on, which is before that of the store. */
import test from "ava";
import { epochText } from "../../../src/util/base/epoch.ts";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { flaws, jobs, newIds, services } from "../traffic.ts";

const resources = new AsyncDisposableStack();
let etcd: EtcdCluster;
let red: ProcessCluster;
let blue: ProcessCluster;

test.before("two clusters without a store", async () => {
  etcd = resources.use(await EtcdCluster.start({ members: 1, startTimeoutMs: WAIT_TIMEOUT_MS }));
  await etcd.kill(0);
  red = resources.use(await ProcessCluster.start({ etcd, masters: 2, agents: 1, masterFlags: ["--etcd-prefix=red/"], wait: false }));
  // Its master practises to lead, which is the default, and not that of other tests.
  const masterFlags = ["--etcd-prefix=blue/", "--warm-up"];
  blue = resources.use(await ProcessCluster.start({ etcd, masters: 1, agents: 1, masterFlags, wait: false }));
});
test.afterEach.always(async (t) => {
  if (t.passed) return;
  for (const cluster of [red, blue]) console.error(`--- ${t.title}\n${await cluster.story()}`);
  // What this one broke is no matter of the next.
  for (const cluster of [red, blue]) await cluster.heal();
});
test.after.always("their end", () => resources.disposeAsync());

test.serial("masters and agents started before there is a store say so, wait, and begin with it (2.14)", async (t) => {
  await Promise.all([...red.masters, ...blue.masters].map((master) => master.logged("etcd does not answer; trying again")));
  const { code } = await eventually("a status that names etcd", async () => {
    const result = await red.command("status", "--timeout=1s");
    return /no master leads: etcd does not answer master m\d: a majority of its members must be running/.test(result.err) && result;
  });
  t.is(code, 2);
  for (const { running, name } of [...red.masters, ...red.agents]) t.true(running, name);
  await etcd.restart(0);
  for (const cluster of [red, blue]) {
    await cluster.whole();
    await eventually("the record of the leadership", async () => (await cluster.operator.leaderHistory()).length > 0);
    t.deepEqual(
      (await cluster.operator.leaderHistory()).map(({ cause }) => cause),
      ["bootstrap"],
    );
  }
  await using scheduler = await red.scheduler();
  t.deepEqual(await flaws(red, scheduler, await jobs(red, scheduler, 4)), []);
  await scheduler.session.teardown();
});

test.serial("two clusters on one store, by their prefixes, with the same names, know nothing of each other (I26)", async (t) => {
  await using ofRed = await red.scheduler();
  await using ofBlue = await blue.scheduler({ id: ofRed.id });
  const [id] = newIds("same", 1) as [string];
  await Promise.all([
    ofRed.launch([red.witnesses.task(id)]).then(() => ofRed.until(id, "TASK_RUNNING")),
    ofBlue.launch([blue.witnesses.task(id)]).then(() => ofBlue.until(id, "TASK_RUNNING")),
  ]);
  await Promise.all([red.witnesses.started([id]), blue.witnesses.started([id])]);
  const [statusRed, statusBlue] = [await red.operator.status(), await blue.operator.status()];
  t.not(statusRed.clusterId, statusBlue.clusterId);
  t.deepEqual([statusRed.masters, statusRed.agentsIn], [2, 1]);
  t.deepEqual([statusBlue.masters, statusBlue.agentsIn, statusBlue.frameworksKnown], [1, 1, 1]);

  // What happens to one does not concern the other.
  await red.kill(...red.masters);
  await ofBlue.kill(id);
  await ofBlue.until(id, "TASK_KILLED");
  t.deepEqual(await flaws(blue, ofBlue, await jobs(blue, ofBlue, 4)), []);
  t.is(epochText(blue.operator.leader!.epoch), epochText(statusBlue.epoch!));
  red.masters[0]!.start();
  await red.whole();
  t.deepEqual(await red.witnesses.disturbed([id]), []);
  t.deepEqual(ofRed.states(id), ["TASK_RUNNING"]);
});

test.serial("an agent of one cluster does not serve another: it says so, and its tasks go on (12.2, 13.2, I9)", async (t) => {
  const [agent] = red.agents;
  await using scheduler = await red.scheduler();
  const running = await services(red, scheduler, 2);
  await red.kill(agent!);
  const strayed = agent!.stderr.items.length;
  agent!.start([`--masters=${blue.addresses.join(",")}`]);
  const { msg } = await agent!.logged(/the leader belongs to cluster .*, and this agent to/, strayed);
  t.true(msg.includes((await blue.operator.status()).clusterId));
  t.is((await blue.operator.agents()).length, 1, "its own");
  t.deepEqual(await red.witnesses.disturbed(running), []);
  await red.kill(agent!);
  agent!.start();
  await red.whole();
  t.deepEqual(await red.witnesses.disturbed(running), []);
  t.deepEqual(scheduler.disorder(), []);
});
