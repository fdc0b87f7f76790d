/** Masters started on a store that was put back to an older backup, of which nobody has told the registry (9.6). */
import test, { type ExecutionContext } from "ava";
import { restoreRegistry } from "../../src/cli/restore-registry.ts";
import type { ServerSnapshot } from "../../chaos/twins/memory-store-server.ts";
import type { Greeting } from "../../src/wire/gen/mesarch/v1/agents.ts";
import type { BatchMark } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { AgentInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { defaultMasterSettings } from "../../src/core/master/step/settings.ts";
import { Digest } from "../../src/core/model/digest.ts";
import { AgentClient, Masters, SchedulerClient } from "./masters.ts";
import { OLDEST_PEER_RELEASE } from "../../src/core/model/releases.ts";

const TRIO = ["m1", "m2", "m3"];
const OPTIONS = { machine: { ...defaultMasterSettings, agentPingIntervalMs: 300 } };
const INCARNATION = { starts: 1, nonce: "n" };

function greet(agent: AgentClient, agentId = "", actedOn?: BatchMark, incarnation = INCARNATION): void {
  const greeting: Greeting = { protocol: 1, agentId, incarnation, clusterId: "", storedEpoch: undefined, address: "a:6051", actedOn };
  agent.say({ session: 0, body: { $case: "greeting", value: greeting } });
}

function report(agent: AgentClient, agentId = "", actedOn?: BatchMark): void {
  const digest = new Digest();
  const value = {
    agentId,
    clusterId: "",
    incarnation: INCARNATION,
    info: AgentInfo.fromPartial({ hostname: "host-a" }),
    address: "a:6051",
    registrationNonce: "secret",
    version: OLDEST_PEER_RELEASE,
    storedEpoch: undefined,
    tasks: { count: digest.count, sum: digest.sumText },
    listed: true,
    held: [],
    actedOn,
  };
  agent.say({ session: agent.session, body: { $case: "report", value } });
}

/** An agent that joined, the backup taken then, and the mark of what was written after it. */
async function history(t: ExecutionContext, masters: Masters): Promise<{ agentId: string; backup: ServerSnapshot; mark: BatchMark }> {
  await masters.start(TRIO, OPTIONS);
  const leader = masters.leader();
  const agent = new AgentClient(leader);
  greet(agent);
  await masters.run(50);
  report(agent);
  await masters.run(600);
  const confirm = agent.messages.findLast(({ body }) => body?.$case === "confirm")?.body;
  t.truthy(confirm);
  const backup = masters.server.snapshot();
  new SchedulerClient(leader, "later");
  await masters.run(500);
  return { agentId: confirm?.$case === "confirm" ? confirm.value.agentId : "", backup, mark: agent.mark! };
}

async function startedOn(masters: Masters, backup: ServerSnapshot): Promise<void> {
  for (const name of TRIO) masters.kill(name);
  masters.server.restore(backup);
  masters.nodes.clear();
  await masters.start(TRIO, OPTIONS);
}

test("9.6 an agent that acted on a batch which the registry lacks: nobody leads, and all masters say what to do", async (t) => {
  await using masters = new Masters();
  const { agentId, backup, mark } = await history(t, masters);
  await startedOn(masters, backup);
  // Two leaderships write before it comes: what they wrote does not hide what is missing.
  for (const victim of ["m1", "m2"]) {
    new SchedulerClient(masters.leader(), `on-${victim}`);
    await masters.run(200);
    t.deepEqual(masters.leaders(), [victim]);
    const handedOver = masters.node(victim).master.operators.call({ allowStale: false, call: { $case: "stepDown", value: {} } }, { principal: "" });
    await masters.run(400);
    await handedOver.catch(() => {});
  }
  t.deepEqual(masters.leaders(), ["m3"]);
  const agent = new AgentClient(masters.leader());
  greet(agent, agentId, mark);
  await masters.run(3_000);
  t.false(agent.said("lead"));
  t.deepEqual(masters.leaders(), []);
  t.deepEqual(masters.server.candidates(), []);
  for (const { master } of masters.nodes.values()) {
    t.regex(
      master.views.view.obstacle ?? "",
      new RegExp(
        `etcd was set back to an older state: agent ${agentId} \\(host-a\\).* is not in the registry \\(the newest one there is .*\`mesarch registry restore\``,
      ),
    );
    const { answer } = await master.operators.call({ allowStale: true, call: { $case: "getStatus", value: {} } }, { principal: "" });
    const warnings = answer?.$case === "status" ? answer.value.warnings : [];
    t.is(warnings.filter((warning) => warning === master.views.view.obstacle).length, 1, "said once");
  }
  const { revision } = masters.server;
  await masters.run(5_000);
  t.is(masters.server.revision, revision, "nobody tries again and again");

  // Said to be meant, while they run.
  const generation = await restoreRegistry(restorePort(masters), { nowSeconds: 1_800_000_000 }, new AbortController().signal);
  await masters.run(3_000);
  t.is(masters.leaders().length, 1);
  t.is(masters.leader().master.views.view.epoch?.generation, generation);
  t.is(masters.leader().master.views.view.obstacle, undefined);
  const again = new AgentClient(masters.leader());
  greet(again, agentId, mark);
  await masters.run(50);
  report(again, agentId, mark);
  await masters.run(100);
  t.true(again.said("confirm"));
});

test("9.6 what was acted on and is there stops nobody; what nobody can prove stops the agent that says it, alone", async (t) => {
  await using masters = new Masters();
  const { agentId, mark } = await history(t, masters);
  masters.kill("m1");
  await masters.run(300);
  masters.nodes.delete("m1");
  const leader = masters.leader();
  const honest = new AgentClient(leader);
  greet(honest, agentId, mark);
  await masters.run(50);
  report(honest, agentId, mark);
  await masters.run(50);
  t.true(honest.said("confirm"));
  const forged = { ...mark, n: mark.n + 1_000 };
  const liar = new AgentClient(leader);
  greet(liar, "", forged, { starts: 1, nonce: "other" });
  await masters.run(50);
  report(liar, "", forged);
  await masters.run(2_000);
  t.deepEqual(masters.leaders(), [leader.name]);
  t.false(liar.said("confirm"));
  t.true(liar.said("refusal"));
});

test("9.6, 3.5 a leader gives out no mark until its entry in the lineage is stored", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"], OPTIONS);
  const { store, master } = masters.leader();
  await masters.run(1_000);
  const handedOver = master.operators.call({ allowStale: false, call: { $case: "stepDown", value: {} } }, { principal: "" });
  // It leads again, and has not written yet.
  await masters.run(300);
  await handedOver.catch(() => {});
  masters.server.full = true;
  await masters.run(1_000);
  const { commit } = store;
  const { promise: answered, resolve: answer } = Promise.withResolvers<void>();
  let commits = 0;
  store.commit = async (...args) => {
    commits += 1;
    if (commits !== 2) return commit.apply(store, args);
    await answered;
    return { kind: "noSpace" };
  };
  masters.server.full = false;
  // What tries whether there is room finds some; the next batch is larger.
  for (let tries = 0; tries < 1_000 && commits === 0; tries += 1) await masters.run(10);
  new SchedulerClient(masters.leader(), "f1");
  await masters.calm();
  t.is(commits, 2);
  const agent = new AgentClient(masters.leader());
  greet(agent);
  await masters.calm();
  t.is(agent.mark, undefined);
  answer();
  await masters.run(6_000);
  new SchedulerClient(masters.leader(), "f2");
  await masters.run(100);
  const later = new AgentClient(masters.leader());
  greet(later);
  await masters.run(100);
  t.truthy(later.mark);
  greet(new AgentClient(masters.leader()), "", later.mark);
  await masters.run(2_000);
  t.deepEqual(masters.leaders(), ["m1"]);
});

function restorePort({ server }: Masters) {
  return {
    read: async () => ({ meta: server.get("meta")!.value, head: server.get("head")!.value, agents: 1 }),
    replaceMeta: async (_before: Uint8Array | undefined, meta: Uint8Array) => {
      server.apply([{ key: "meta", value: meta }]);
      return "replaced" as const;
    },
    [Symbol.asyncDispose]: async () => {},
  };
}

test("9.6 an agent that acted on a later generation: the masters advise joining that cluster, and no restore", async (t) => {
  await using masters = new Masters();
  const { agentId, backup, mark } = await history(t, masters);
  for (const name of TRIO) masters.kill(name);
  await masters.run(10_000);
  const generation = await restoreRegistry(restorePort(masters), { nowSeconds: 1_800_000_000 }, new AbortController().signal);
  masters.nodes.clear();
  await masters.start(TRIO, OPTIONS);
  const restored = new AgentClient(masters.leader());
  greet(restored, agentId, mark);
  await masters.run(50);
  report(restored, agentId, mark);
  await masters.run(600);
  t.is(restored.mark?.epoch?.generation, generation);

  await startedOn(masters, backup);
  greet(new AgentClient(masters.leader()), agentId, restored.mark);
  await masters.run(3_000);
  t.deepEqual(masters.leaders(), []);
  for (const { master } of masters.nodes.values()) {
    t.regex(master.views.view.obstacle ?? "", /^the cluster was restored elsewhere: .*`mesarch join HOST --master --token TOKEN`/);
    t.notRegex(master.views.view.obstacle ?? "", /registry restore/);
  }
});
