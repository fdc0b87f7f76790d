/** Stops and replacements on a host that answers, but has lost the disk of its work directory (8.23). */
import test from "ava";
import { kill, remove, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const MINUTE = 60_000;
const SINGLETON = { cpus: 1, upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 } };
const DELAYED = { ...SINGLETON, unreachableStrategy: { inactiveAfterSeconds: 5, expungeAfterSeconds: 600 } };

/** Each service has one instance on agent0, which is the only agent. */
function failed(definitions: readonly object[] = [SINGLETON], state = "removed") {
  const cluster = new SilentCluster(1);
  for (const definition of definitions) cluster.apply(definition);
  cluster.run(MINUTE);
  const taskIds = definitions.map(({ id }) => cluster.instances(id)[0].taskId);
  const report = (killedTaskIds = [], as = state): void => {
    const diskFailure = { includesWorkDirectory: true, roots: [], failingTaskIds: killedTaskIds, killedTaskIds };
    cluster.send([{ agentId: "agent0", state: as, seconds: 0, isDiskFailed: true, diskFailure }]);
  };
  // The scripted agent sends no status while it is cut off.
  if (state === "overdue") cluster.cutOff("agent0", "overdue");
  report([], "overdue");
  if (state === "removed") cluster.setReachable(cluster.agent("agent0"), false);
  report();
  cluster.run(10_000);
  const killed = (): string[] => taskIds.filter((taskId) => cluster.scenario.taskRow(taskId)?.kill !== undefined);
  const replacements = (): number => cluster.agents.slice(1).reduce((count, agent) => count + agent.held.size, 0);
  return { cluster, taskIds, report, killed, replacements };
}

for (const [name, definition] of Object.entries({ "a singleton": SINGLETON, "a singleton with a delay": DELAYED })) {
  test(`8.23 ${name} is killed only when its replacement has a host, and that starts when the kill is reported`, (t) => {
    const { cluster, taskIds, report, killed, replacements } = failed([definition]);
    cluster.addAgent({ resources: "cpus:0.5;mem:4096;ports:[31000-31009]" });
    cluster.run(MINUTE);
    t.deepEqual([killed(), cluster.listed()], [[], ["agent0"]]);
    cluster.addAgent();
    cluster.run(10_000);
    t.deepEqual([killed(), replacements()], [taskIds, 0]);
    report(taskIds);
    cluster.run(2_000);
    t.is(replacements(), 1);
  });
}

test("8.23 if no kill is reported, as by release 0.7.0, the replacement starts after the grace period and 15 s", (t) => {
  const { cluster, replacements } = failed([{ ...SINGLETON, taskKillGracePeriodSeconds: 30 }]);
  cluster.addAgent();
  cluster.run(45_000);
  t.is(replacements(), 0);
  cluster.run(15_000);
  t.is(replacements(), 1);
});

test("8.23 of two singletons, only one is killed for a host with room for one", (t) => {
  const { cluster, report, killed, replacements } = failed(["/a", "/b"].map((id) => ({ ...SINGLETON, id })));
  cluster.addAgent({ resources: "cpus:1.5;mem:4096;ports:[31000-31009]" });
  cluster.run(10_000);
  report(killed());
  cluster.run(5 * MINUTE);
  t.deepEqual([killed().length, replacements()], [1, 1]);
});

test("8.23 a singleton is neither killed nor replaced because its agent has not answered a new leader yet", (t) => {
  const { cluster, report, killed } = failed();
  cluster.takeOver();
  cluster.run(0);
  cluster.send([], true);
  cluster.run(3_000);
  report();
  cluster.run(MINUTE);
  t.deepEqual([killed(), cluster.listed()], [[], ["agent0"]]);
});

test("8.23 a singleton is replaced without a kill if its host stops answering", (t) => {
  const { cluster, replacements } = failed();
  cluster.send([{ agentId: "agent0", state: "removed", seconds: 0 }]);
  cluster.addAgent();
  cluster.run(25_000);
  t.deepEqual([replacements(), cluster.instances().length], [1, 1]);
});

test("8.23 after a takeover, the replacement still waits for the kill", (t) => {
  const { cluster, taskIds, report, replacements } = failed();
  cluster.addAgent();
  cluster.run(2_000);
  cluster.takeOver();
  cluster.run(0);
  report();
  cluster.run(10_000);
  t.is(replacements(), 0);
  report(taskIds);
  cluster.run(2_000);
  t.is(replacements(), 1);
});

const COMMANDS = {
  "service remove": (state) => remove(state, "/web", { force: true }),
  "scaling down": (state) => scale(state, "/web", 0, { force: true }),
  "service kill": (state, taskIds) => kill(state, taskIds, false),
};

for (const [name, command] of Object.entries(COMMANDS)) {
  for (const state of ["overdue", "removed"]) {
    test(`8.23 ${name} kills a singleton on a host that is ${state}, and waits for the report of that`, (t) => {
      const { cluster, taskIds, report } = failed([DELAYED], state);
      const isKnown = (): boolean => cluster.machine.queries.instances("/web")?.some(({ taskId }) => taskId === taskIds[0]) === true;
      cluster.command((machineState) => command(machineState, taskIds));
      cluster.run(10_000);
      t.truthy(cluster.scenario.taskRow(taskIds[0]).kill);
      t.true(isKnown());
      report(taskIds);
      t.false(isKnown());
    });
  }
}
