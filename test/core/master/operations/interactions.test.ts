/** Offer operations together with quota, draining, restores and agents that have changed. */
import test from "ava";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import { type QuotaChange, updateQuotaRequest } from "../../../../src/sdk/operator/quota.ts";
import type { Resource } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { valueOf } from "../../model/resources/messages.ts";
import { type FrameworkDouble, launchOf, scalar, task } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";
import { drain, grpc } from "../maintenance/kit.ts";
import * as b from "./builders.ts";

const { ADMIN, cluster, command, create, destroy, operate, reservationsOf, reserve, reserved, volume } = b;

const TENANT: Caller = { kind: "framework", principal: "team", roles: ["db", "db/a", "db/b"] };

function setQuota(s: Scenario, role: string, change: QuotaChange): void {
  grpc(s, { $case: "updateQuota", value: updateQuotaRequest(role, change, false) });
}

function offered({ offers }: FrameworkDouble): Resources {
  return Resources.sum([...offers.values()].map(({ resources }) => valueOf(Resources.fromMesos(resources))));
}

test("16.2 a command cannot reserve past a limit unless its caller may change that limit", (t) => {
  const { s, agent } = cluster();
  setQuota(s, "db", { limits: { cpus: 2 } });
  t.regex(
    command(s, agent.id, reserve([reserved("cpus", 3)]), TENANT),
    /^conflict: 'reserve.resources': role 'db' would exceed its quota limit of cpus:2/,
  );
  t.regex(command(s, agent.id, reserve([reserved("cpus", 1.5, ["db/a"]), reserved("cpus", 1, ["db/b"])]), TENANT), /^conflict: .*role 'db'/);
  t.regex(command(s, agent.id, reserve([reserved("cpus", 3, ["db/a"])]), { kind: "operator", principal: "o", roles: ["db/a"] }), /^conflict/);
  t.is(reservationsOf(s, agent), "");
  t.is(command(s, agent.id, reserve([reserved("cpus", 2)]), TENANT), "PENDING", "the role's outstanding offer does not count");
  t.is(command(s, agent.id, reserve([reserved("cpus", 1)]), ADMIN), "PENDING");
  t.is(command(s, agent.id, reserve([reserved("cpus", 1, ["db", "db/a"], "team")]), TENANT), "PENDING", "a refinement adds nothing to db");
});

test("16.2 a tenant's command cannot reserve what another role is guaranteed", (t) => {
  const { s, agent } = cluster();
  setQuota(s, "web", { guarantees: { cpus: 3 } });
  t.regex(command(s, agent.id, reserve([reserved("cpus", 2)]), TENANT), /^conflict: .*cpus that quota guarantees to other roles/);
  t.is(command(s, agent.id, reserve([reserved("cpus", 1)]), TENANT), "PENDING");
  t.is(command(s, agent.id, reserve([reserved("cpus", 3, ["web"])]), { kind: "framework", principal: "web" }), "PENDING");
});

test("16.5 a command that reserves rescinds the offers on other agents that the limit no longer allows", (t) => {
  const { s, agent, framework } = cluster();
  setQuota(s, "db", { limits: { cpus: 4 } });
  const other = s.agent();
  t.is(framework.offer().agentId?.value, agent.id);
  t.is(command(s, other.id, reserve([reserved("cpus", 3)]), TENANT), "PENDING");
  t.is(offered(framework).scalar("cpus"), 4_000);
});

test("15.7 a volume that is destroyed on an over-committed agent is not offered afterwards", (t) => {
  const { s, agent, framework } = cluster();
  const large = task("large", agent.id, { resources: [scalar("cpus", 3), scalar("mem", 32)] });
  operate(framework, reserve([reserved("disk", 10)]), create([volume("v", 10)]), launchOf([large]));
  agent.flush();
  agent.world.resources = "cpus:2;mem:4096;disk:1000";
  agent.restart();
  b.reconnect(s, agent);
  t.true(s.state.allocator.isOverCommitted(agent.id));
  t.is(command(s, agent.id, destroy([volume("v", 10)])), "PENDING");
  agent.flush();
  agent.exit([...agent.running][0]!);
  framework.acknowledge();
  agent.flush();
  operate(framework);
  b.pass(s, agent, 10_000);
  t.is(offered(framework).dynamic().toString(), "disk(db dynamic):10");
});

test("17.4 a drain keeps an agent's volumes, and waits for its pending operations", (t) => {
  const { s, agent, framework } = cluster();
  operate(framework, reserve([reserved("disk", 20)]), create([volume("kept", 10), volume("old", 10)]));
  agent.flush();
  command(s, agent.id, destroy([volume("old", 10)]));
  drain(s, agent.id);
  b.pass(s, agent, 5_000);
  t.false(s.tables.agents.get(agent.id)!.drain!.drained);
  agent.flush();
  b.pass(s, agent, 5_000);
  t.true(s.tables.agents.get(agent.id)!.drain!.drained);
  grpc(s, { $case: "setAgentActive", value: { agentId: agent.id, active: true } });
  b.pass(s, agent, 10_000);
  t.is(offered(framework).dynamic().toString(), 'disk(db dynamic):10;disk(db dynamic)[volume "kept"]:10');
});

for (const hasVolume of [true, false]) {
  test(`17.4 a restored drain ${hasVolume ? "does not mark an agent with volumes" : "marks an agent without volumes"} as gone`, (t) => {
    const { s, agent, framework } = cluster();
    operate(framework, launchOf([b.taskOn("t", agent)]));
    agent.flush();
    framework.acknowledge();
    agent.flush();
    drain(s, agent.id, { markGone: true, deadlineMs: 60_000 });
    const backup = b.backUp(s);
    grpc(s, { $case: "cancelDrain", value: { agentId: agent.id } });
    command(s, agent.id, reserve([reserved("disk", 10)]));
    if (hasVolume) command(s, agent.id, create([volume("v", 10)]));
    agent.flush();

    b.restore(s, backup);
    b.reconnect(s, agent);
    for (let round = 0; round < 4; round += 1) b.pass(s, agent, 30_000);
    t.is(agent.running.size, 0);
    t.true(s.tables.agents.get(agent.id)!.drain!.drained);
    t.is(s.tables.agents.get(agent.id)!.standing?.$case, hasVolume ? "in" : "goneAt");
  });
}

for (const [bound, label] of [
  ["entries", ""],
  ["bytes", "x".repeat(3_000)],
] as const) {
  test(`15.6 one team cannot take all ${bound} of an agent's reservations from the others`, (t) => {
    const { s, agent } = cluster();
    const labelled = (role: string, key: number): Resource => {
      const { reservations, ...resource } = reserved("mem", 1, [role]);
      return { ...resource, reservations: [{ ...reservations[0], labels: { labels: [{ key: `${key}`, value: label }] } }] };
    };
    let [count, refusal] = [0, ""];
    for (const size of [16, 1]) {
      const next = (): Resource[] => Array.from({ length: size }, (_, index) => labelled(`db/${index % 2}`, count + index));
      while ((refusal = command(s, agent.id, reserve(next()))) === "PENDING") count += size;
    }
    t.is(command(s, agent.id, reserve([labelled("web", 0), labelled("web", 1)])), "PENDING");
    t.regex(refusal, /^conflict: Role 'db' and the roles below it/);
    t.is(command(s, agent.id, b.unreserve([labelled("db/0", 0)])), "PENDING");
  });
}
