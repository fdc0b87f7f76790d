import test from "ava";
import { withHostAccess } from "../../../src/agent/assembly/host-access.ts";
import { AgentSessions } from "../../../src/api/master/agent-sessions.ts";
import { Numbers } from "../../../src/api/master/leadership.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import { AgentMessage, MasterBatch } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import { agentDirectory } from "../../../src/master/leading/agent-directory.ts";

const HOSTS = Array.from({ length: 4_000 }, (_, n) => `10.0.${n >> 8}.${n & 255}`).join(" ");

/** One agent. Each call of `reportTo` starts a newer leader, which has then received the agent's report. */
function agentWithLeaders({ isOlder = false } = {}) {
  const agent = { sources: "", bytes: 0, closedLinks: 0 };
  const masters: AgentSessions[] = [];
  const dial = async (_address, onBatch) => {
    const send = (message, fence) => {
      const bytes = encoded(MasterBatch, { ...fence, messages: [message] });
      if (message.body.$case === "hostAccess") agent.bytes = bytes.length;
      onBatch(MasterBatch.decode(bytes));
    };
    const stream = masters.at(-1).open({ send, close() {} }, ANONYMOUS);
    return { send: (message) => stream.messages([AgentMessage.decode(encoded(AgentMessage, message))], 1), close: () => (agent.closedLinks += 1) };
  };
  const receive = ({ sources }) => (agent.sources = sources);
  const dialer = isOlder ? { dial } : withHostAccess({ dial }, receive, () => "c");
  const onBatch = ({ messages: [{ body }] }) => isOlder && body.$case === "hostAccess" && receive(body.value);

  const reportTo = async (sources: string, masterHosts: string[]) => {
    const clock = new ManualClock();
    const sessions = new AgentSessions(new Numbers(), {}, undefined, clock);
    let access;
    const change = (next: string, hosts = masterHosts) => {
      access = { isRestricted: next !== "", sources: next };
      sessions.mastersAre({ clusterId: "c", masters: hosts.map((name) => ({ name, address: `${name}:6050` })) });
      sessions.refreshHostAccess();
      clock.advance(1_000);
    };
    change(sources);
    const epoch = { generation: 1, revision: masters.push(sessions) };
    sessions.begin({
      epoch,
      clusterId: "c",
      agents: agentDirectory(new Tables(), {}),
      queuedHandshakes: () => 0,
      submit() {},
      deliver() {},
      room() {},
      hostAccess: () => access,
    });
    const link = await dialer.dial("", onBatch);
    void link.send(AgentMessage.fromPartial({ body: { $case: "greeting", value: { protocol: 1 } } }));
    void link.send(AgentMessage.fromPartial({ session: 1, body: { $case: "report", value: {} } }));
    const [message] = MasterBatch.fromPartial({ messages: [{ body: { $case: "confirm", value: {} } }] }).messages;
    return { change, confirm: () => sessions.say({ kind: "agent", session: 1, message }) };
  };
  const join = async (sources: string, masterHosts: string[]) => {
    const leader = await reportTo(sources, masterHosts);
    leader.confirm();
    return leader;
  };
  return { agent, reportTo, join };
}

test("19.6 neither a failover nor the return of the failed master repeats the list of hosts", async (t) => {
  const { agent, join } = agentWithLeaders();
  await join(HOSTS, ["m1", "m2"]);
  const successor = await join(HOSTS, ["m2"]);
  t.is(agent.sources, `${HOSTS} m2`);
  t.true(agent.bytes < 50);
  successor.change(HOSTS, ["m2", "m1"]);
  t.is(agent.sources, `${HOSTS} m1 m2`);
  t.true(agent.bytes < 50);
});

test("19.6 an agent gets a list that has changed during a failover, and each later change", async (t) => {
  const { agent, join } = agentWithLeaders();
  await join("a b", []);
  const successor = await join("a c", []);
  t.is(agent.sources, "a c");
  for (const sources of ["a b", "", "a b"]) {
    successor.change(sources);
    t.like(agent, { sources, closedLinks: 0 });
  }
});

test("19.6 an older agent always gets the whole list", async (t) => {
  const { agent, join } = agentWithLeaders({ isOlder: true });
  const leader = await join("a b", ["m1"]);
  leader.change("a b", ["m2"]);
  t.is(agent.sources, "a b m2");
});

test("19.6 an agent reconnects for the whole list if the previous leader has replaced the one that it reported", async (t) => {
  const { agent, reportTo, join } = agentWithLeaders();
  const deposed = await join("a b", []);
  const successor = await reportTo("a b", ["m2"]);
  deposed.change("other");
  successor.confirm();
  t.like(agent, { sources: "other", closedLinks: 1 });
  await join("a b", ["m2"]);
  t.is(agent.sources, "a b m2");
});
