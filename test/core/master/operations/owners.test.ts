import test from "ava";
import { type Caller, grantText, ITSELF } from "../../../../src/core/model/access/caller.ts";
import { forOwner } from "../../../../src/sdk/index.ts";
import { OwnerRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import type { Resource } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { launchOf } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";
import * as b from "./builders.ts";

const tenant = (principal: string, role = "db") => ({ kind: "framework", principal, roles: [role] }) as const satisfies Caller;

function reservedFor(owner: string, principal = "services"): Resource {
  const disk = b.reserved("disk", 100, ["db"], principal);
  return { ...disk, reservations: [{ ...disk.reservations[0]!, labels: { labels: [{ key: "mesarch.owner", value: owner }] } }] };
}
const DISK = reservedFor("bob");
const DATA = b.volume("data", 100, "services", DISK);

function cluster() {
  const s = new Scenario({ settings: { policy: { trustedFrameworks: new Map([["services", "services"]]) } } });
  const agent = b.joinAgent(s);
  const grant = (owner) => s.operator({ $case: "recordOwner", value: { record: OwnerRecord.fromPartial({ grant: grantText(owner) }) } }, ITSELF);
  grant(tenant("bob"));
  grant(tenant("eve"));
  const services = b.subscribe(s, "db", tenant("services", "%"));
  /** Returns the outcomes of the operations, and the states of the tasks. */
  const run = (framework, ...operations): string[] => {
    const known = framework.states.length;
    b.operate(framework, ...operations);
    agent.flush();
    return [...b.takeFeedback(framework), ...framework.states.slice(known)];
  };
  const launchFor = (principal: string, id: string) => launchOf([forOwner(b.taskOn(id, agent, DATA), { principal })]);
  return { s, agent, services, grant, run, launchFor };
}

test("6.11: only the tasks of its owner can mount a volume, although other tenants share its role", (t) => {
  const { s, agent, services, run, launchFor } = cluster();
  t.deepEqual(run(services, b.reserve([DISK], "r"), b.create([DATA], "c")), ["r FINISHED", "c FINISHED"]);
  t.deepEqual(run(services, launchFor("eve", "other")), ["other ERROR"]);
  services.decline(3600);
  const eve = b.subscribe(s, "db", tenant("eve"));
  t.deepEqual(run(eve, launchOf([b.taskOn("direct", agent, DATA)])), ["direct ERROR"]);
  t.regex(eve.events.findLast(({ update }) => update)!.update!.status!.message!, /reserved for another principal/);
  eve.disconnect();
  t.deepEqual(run(services, launchFor("bob", "own")), ["own RUNNING"]);
});

test("6.11: another tenant can neither create a volume on an owner's reservation, nor reserve in that owner's name", (t) => {
  const { s, services, run } = cluster();
  run(services, b.reserve([DISK], "r"));
  services.decline(3600);
  const eve = b.subscribe(s, "db", tenant("eve"));
  t.deepEqual(run(eve, b.create([b.volume("mine", 100, "eve", DISK)], "c")), ["c ERROR"]);
  t.deepEqual(run(eve, b.reserve([reservedFor("bob", "eve")], "forged")), ["forged ERROR"]);
  t.deepEqual(run(eve, b.reserve([reservedFor("eve", "eve")], "own")), ["own FINISHED"]);
});

test("6.11: an owner's current rights judge its reservations and volumes, which can still be released after it has lost them", (t) => {
  const { s, agent, services, grant, run } = cluster();
  t.deepEqual(run(services, b.reserve([reservedFor("unknown")], "u")), ["u ERROR"]);
  t.deepEqual(run(services, b.reserve([DISK], "r"), b.create([DATA], "c")), ["r FINISHED", "c FINISHED"]);
  grant(tenant("bob", "web"));
  t.deepEqual(run(services, b.reserve([DISK], "more")), ["more ERROR"]);
  t.regex(b.statuses(services).at(-1)!.message!, /framework 'bob' may not reserve resources in these roles \(db\)/);
  t.deepEqual(run(services, b.destroy([DATA], "d"), b.unreserve([DISK], "ur")).sort(), ["d FINISHED", "ur FINISHED"]);
  t.is(b.reservationsOf(s, agent), b.reservationsOf(s, { id: "none" }));
});
