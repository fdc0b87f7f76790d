import test from "ava";
import { totalOf } from "../../../src/core/registry/agent-total.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import type { AgentRecord, AppliedOperations } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { AgentInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const resources = (text: string) => {
  const parsed = Resources.parse(text);
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
};

function agent(reported: string, applied?: AppliedOperations): AgentRecord {
  const info = AgentInfo.fromPartial({ hostname: "host-1", resources: resources(reported).toMesos() });
  return { info, incarnation: undefined, address: "", registrationNonce: "", term: 1, unreachableTimeMs: 0, deactivated: false, generation: 1, applied };
}

const reservation = (version: number, consumed: string, converted: string): AppliedOperations => ({
  version,
  conversions: [{ consumed: resources(consumed).toMesos(), converted: resources(converted).toMesos() }],
});

test("an agent's total is what it reported, as long as no operation was applied", (t) => {
  const total = totalOf(agent("cpus:4;mem:1024"));
  t.like(total, { ok: true, value: { version: 0 } });
  t.true(total.ok && total.value.resources.equals(resources("cpus:4;mem:1024")));
});

test("operations are applied on top of what it reports, whatever it reports anew", (t) => {
  const reserved = reservation(3, "cpus:2", "cpus(ads):2");
  for (const [reported, expected] of [["cpus:4;mem:1024", "cpus:2;cpus(ads):2;mem:1024"], ["cpus:8", "cpus:6;cpus(ads):2"]] as const) {
    const total = totalOf(agent(reported, reserved));
    t.true(total.ok && total.value.version === 3 && total.value.resources.equals(resources(expected)), reported);
  }
});

test("what was reserved and is not reported any more is refused by name", (t) => {
  const total = totalOf(agent("cpus:1", reservation(1, "cpus:2", "cpus(ads):2")));
  t.regex(total.ok ? "" : total.error, /cpus:2 were reserved/);
});
