import test from "ava";
import { visible } from "../../../src/core/views/mesos/visible.ts";
import { UNFILTERED } from "../../../src/core/views/view-filter.ts";
import { Response_GetAgents_Agent as Agent } from "../../../src/wire/gen/mesos/v1/master/master.ts";

test("an agent is shown without the resources of roles that the caller may not view", (t) => {
  const resources = [
    { name: "free" },
    { name: "own", reservations: [{ role: "ads" }], allocationInfo: { role: "ads" } },
    { name: "reserved", reservations: [{ role: "web" }] },
    { name: "legacy", role: "web" },
    { name: "allocated", allocationInfo: { role: "web" } },
  ];
  const value = Agent.fromPartial({
    agentInfo: { resources },
    totalResources: resources,
    allocatedResources: resources,
    offeredResources: resources,
  });
  const [row] = visible([{ list: "agents", value }].values() as never, { ...UNFILTERED, isWhole: false, role: (name) => name === "ads" });
  const { agentInfo, totalResources, allocatedResources, offeredResources } = row!.value as Agent;
  for (const list of [agentInfo!.resources, totalResources, allocatedResources, offeredResources]) {
    t.is(list.map(({ name }) => name).join(), "free,own");
  }
});
