import test from "ava";
import { clusterProblems } from "../../../../src/core/model/problems/cluster.ts";
import { statusView } from "../../../../src/core/views/records.ts";
import { Scenario } from "../kit/scenario.ts";
import { confirmedAgent, passiveAgent } from "../kit/scenes.ts";

/** A new agent registers with two tasks that `earlier` has left. */
function wiped(agentId?: string, earlierHost?: string) {
  const s = new Scenario();
  const earlier = confirmedAgent(s, earlierHost);
  const agent = passiveAgent(s);
  const groups = [{ agentId: agentId ?? earlier.id, count: 2, taskIds: ["db", "web"], monitorPids: [7, 8], ports: [80, 80, 31000, 31001] }];
  const report = (reported = groups) => {
    s.step({ kind: "agentLeftovers", session: agent.session, groups: reported });
    s.settle();
  };
  agent.connect();
  report();
  agent.report();
  return { s, earlier, agent, report };
}

const problemsOf = (s) => clusterProblems({ ...statusView(s.tables, s.state), storeUsedBytes: 0, storeQuotaBytes: 0 });
const offeredPorts = (s, agent) =>
  [...s.state.offers.values()]
    .filter(({ agentId }) => agentId === agent.id)
    .map(({ resources }) => String(resources.filter(({ name }) => name === "ports")));

test("8.20 the ports of leftover tasks are offered only after these have ended", (t) => {
  const { s, agent, report } = wiped();
  const framework = s.subscribe();
  t.regex(offeredPorts(s, agent).join(), /^ports.*\[31002-31099\]$/);
  report([]);
  t.deepEqual(problemsOf(s), []);
  framework.disconnect();
  s.subscribe();
  t.regex(offeredPorts(s, agent).join(), /^ports.*\[31000-31099\]$/);
});

test("8.20 the tasks of an agent that is connected are no problem, and are not ended", (t) => {
  const { s, agent, report } = wiped();
  report();
  t.deepEqual(problemsOf(s), []);
  t.deepEqual(agent.of("endLeftovers"), []);
});

test("8.20 leftover tasks are a problem, and end when their agent is marked as gone", (t) => {
  const { s, earlier, agent, report } = wiped();
  earlier.disconnect();
  report();
  t.like(problemsOf(s), [{ title: "Tasks of an earlier agent still run on a", commands: [`mesarch agent gone ${earlier.id}`] }]);
  t.regex(problemsOf(s)[0].cause, /2 \(db, web\)$/);
  t.deepEqual(agent.of("endLeftovers"), []);
  s.operator({ $case: "markAgentGone", value: { agentId: earlier.id } });
  report();
  t.deepEqual(agent.of("endLeftovers"), [{ agentIds: [earlier.id] }]);
  t.like(problemsOf(s), [{ commands: [] }]);
});

test("8.20 the tasks of an unknown agent are left to the operator", (t) => {
  const { s, agent, report } = wiped("of-another-cluster");
  report();
  t.regex(problemsOf(s)[0].remedy, /does not know their agent.*process ids 7, 8/);
  t.deepEqual(agent.of("endLeftovers"), []);
});

test("8.20 a leftover task cannot make the list advise giving up another host", (t) => {
  const { s, earlier } = wiped(undefined, "another");
  earlier.disconnect();
  t.like(problemsOf(s), [{ title: "Tasks of an earlier agent still run on a" }]);
  t.deepEqual(problemsOf(s)[0].commands, []);
});
