import test from "ava";
import { watchPlaces, whyWaiting } from "../../src/cli/run/waiting.ts";
import { parseConstraint } from "../../src/cli/run/constraints.ts";
import { agentSnapshot } from "../../src/frameworks/common/waiting/snapshot.ts";
import { commandTask, scalarResource } from "../../src/sdk/tasks/tasks.ts";
import { AgentView } from "../../src/wire/gen/mesarch/v1/operator.ts";
import { Value_Type } from "../../src/wire/gen/mesos/v1/mesos.ts";

const amounts = (cpus: number, mem: number) => [scalarResource("cpus", cpus), scalarResource("mem", mem)];
const agent = (hostname: string, total: [number, number], used: [number, number] = [0, 0]): AgentView =>
  AgentView.fromPartial({ confirmed: true, record: { info: { hostname } }, total: amounts(...total), used: amounts(...used) });
const clusterOf = (agents: AgentView[]) => ({ agents: agents.map((view) => agentSnapshot(view)), quotas: [], isPartial: false });
const request = { role: "*", ports: [], constraints: [] };
const HAS_ROOM = "an agent has room for it, but the master has not assigned that room to it yet";

test("who waits for a place hears what is asked, what the best agent has and what fails", (t) => {
  const task = commandTask({ command: "true", cpus: 2, mem: 100 });
  const why = (...agents: AgentView[]): string => whyWaiting(task, request, clusterOf(agents)).message;
  t.is(why(), "the cluster has no agents");
  t.is(why(agent("a1", [1, 500]), agent("a2", [1.5, 500])), "not enough CPUs: needs 2; the largest agent has 1.5 (2 of 2 agents)");
  t.is(
    why(agent("a1", [4, 500], [2.1, 0]), agent("a2", [1, 500])),
    "not enough free CPUs: needs 2, with at most 1.9 free (1 of 2 agents); " +
      "not enough CPUs: needs 2; the largest of these agents has 1 (1 of 2 agents)",
  );
  t.is(
    why(agent("a1", [4, 500], [0, 450]), agent("a2", [4, 500], [3, 0])),
    "not enough free memory: needs 100 MiB, with at most 50 MiB free (1 of 2 agents); " +
      "not enough free CPUs: needs 2, with at most 1 free (1 of 2 agents)",
  );
  t.is(why(agent("a1", [4, 500])), HAS_ROOM);
  const constraint = parseConstraint("hostname:LIKE:b.*");
  t.true(constraint.ok);
  t.is(
    whyWaiting(task, { ...request, constraints: [constraint.value] }, clusterOf([agent("a1", [4, 500])])).message,
    "the constraint hostname:LIKE:b.* is not met: agents have a1",
  );
});

test("who waits for a port hears that nobody has it", (t) => {
  const task = commandTask({ command: "true", container: { ports: ["31005:80"] } });
  const ports = (...pairs: readonly [number, number][]) => [
    { name: "ports", type: Value_Type.RANGES, ranges: { range: pairs.map(([begin, end]) => ({ begin: BigInt(begin), end: BigInt(end) })) } },
  ];
  const total = [...amounts(4, 500), ...ports([31000, 31009])];
  const why = (used: AgentView["used"]): string =>
    whyWaiting(task, { ...request, ports: [31005] }, clusterOf([AgentView.fromPartial({ ...agent("a1", [4, 500]), total, used })])).message;
  t.is(why(ports([31004, 31006]) as AgentView["used"]), "another task or a reservation holds port 31005");
  t.is(why([]), HAS_ROOM);
});

test("a wait for a place ends with its reason", async (t) => {
  const task = commandTask({ command: "true", cpus: 5 });
  const notes: string[] = [];
  const waiting = watchPlaces({
    next: () => task,
    cluster: async () => clusterOf([agent("a1", [2, 500])]),
    ...request,
    waitMs: 10,
    note: (line) => notes.push(line),
    signal: new AbortController().signal,
  });
  await t.throwsAsync(waiting, {
    code: "timed_out",
    message: "the task could not be placed within 10ms: not enough CPUs: needs 5; the largest agent has 2",
  });
  t.deepEqual(notes, ["waiting: not enough CPUs: needs 5; the largest agent has 2\n  Lower cpus, or add a larger agent."]);
});
