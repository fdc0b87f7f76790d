import test from "ava";
import type { Acl, Acls } from "../../../../src/core/authorization/acls.ts";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { type Call, Call_Type as CallType } from "../../../../src/wire/gen/mesos/v1/master/master.ts";
import { Scenario } from "../kit/scenario.ts";
import { HOST, mesos, query, respond, running, schedule, windowOf } from "./kit.ts";

const FRAMEWORK: Caller = { principal: "web", kind: "framework", roles: ["%"] };
const OPERATOR: Caller = { principal: "ann", kind: "operator" };
const GRANT: readonly Acl[] = [{ principals: { type: "some", values: ["web"] }, objects: { type: "any" } }];
const DENY: readonly Acl[] = [{ principals: { type: "any" }, objects: { type: "none" } }];

/** Drains and reactivates an agent, takes its machine down and up, and returns the status codes. */
function maintain(caller: Caller, acls: Acls | undefined): string[] {
  const s = new Scenario();
  const agentId = { value: s.agent().id };
  s.step({ kind: "acls", acls });
  const calls: Call[] = [
    { type: CallType.DRAIN_AGENT, drainAgent: { agentId } },
    { type: CallType.REACTIVATE_AGENT, reactivateAgent: { agentId } },
    { type: CallType.UPDATE_MAINTENANCE_SCHEDULE, updateMaintenanceSchedule: { schedule: { windows: [windowOf([HOST])] } } },
    { type: CallType.START_MAINTENANCE, startMaintenance: { machines: [HOST] } },
    { type: CallType.STOP_MAINTENANCE, stopMaintenance: { machines: [HOST] } },
  ];
  return calls.map((call) => {
    const code = mesos(s, call, caller).slice(0, 3);
    if (code !== "200") mesos(s, call, OPERATOR);
    return code;
  });
}

test("a framework changes maintenance and draining only if an ACL entry grants it, even under a permissive file", (t) => {
  const [denied, allowed] = ["403", "200"].map((code) => Array.from({ length: 5 }, () => code));
  const entries = {
    drain_agents: GRANT,
    reactivate_agents: GRANT,
    update_maintenance_schedules: GRANT,
    start_maintenances: GRANT,
    stop_maintenances: GRANT,
  };
  t.deepEqual(maintain(FRAMEWORK, undefined), denied);
  t.deepEqual(maintain(FRAMEWORK, { permissive: true, entries: {} }), denied);
  t.deepEqual(maintain(FRAMEWORK, { permissive: true, entries }), allowed);
  t.deepEqual(maintain(OPERATOR, undefined), allowed);
  t.deepEqual(maintain(OPERATOR, { permissive: true, entries: {} }), allowed);
});

test("a drain with mark_gone also needs the permission to mark agents as gone", (t) => {
  const s = new Scenario();
  const agentId = { value: s.agent().id };
  s.step({ kind: "acls", acls: { permissive: true, entries: { mark_agents_gone: DENY } } });
  t.regex(mesos(s, { type: CallType.DRAIN_AGENT, drainAgent: { agentId, markGone: true } }, OPERATOR), /^403 .*mark_agents_gone/);
  t.is(mesos(s, { type: CallType.DRAIN_AGENT, drainAgent: { agentId } }, OPERATOR), "200");
});

test("the ACLs hide the schedule and the status, and a framework sees no responses of others", (t) => {
  const { s, framework } = running();
  schedule(s, windowOf([HOST]));
  respond(framework, true);
  const machines = (caller: Caller): number[] | undefined =>
    query(s, "maintenanceStatus", caller).getMaintenanceStatus?.status?.drainingMachines.map(({ statuses }) => statuses.length);
  t.deepEqual([machines(OPERATOR), machines(FRAMEWORK)], [[1], [0]]);
  s.step({ kind: "acls", acls: { permissive: true, entries: { get_maintenance_schedules: DENY, get_maintenance_statuses: DENY } } });
  t.deepEqual(machines(OPERATOR), []);
  t.deepEqual(query(s, "maintenanceSchedule", OPERATOR).getMaintenanceSchedule?.schedule?.windows, []);
  t.like(s.operator({ $case: "getMaintenanceSchedule", value: {} }, OPERATOR), { code: "refused" });
  t.like(s.operator({ $case: "listAgentMaintenance", value: { agentId: "" } }, OPERATOR), { code: "refused" });
});
