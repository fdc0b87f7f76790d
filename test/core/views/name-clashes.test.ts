import test from "ava";
import { clusterProblems } from "../../../src/core/model/problems/cluster.ts";
import { AgentTable } from "../../../src/core/registry/tables/agents.ts";
import { nameClashes, ownNameClash } from "../../../src/core/views/name-clashes.ts";
import { Status } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { AgentRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";

for (const [what, bootId, address, isConnected, isClash] of [
  ["another machine", "other", "10.0.0.2:5051", true, true],
  ["a second agent on the machine, at another address", "boot", "10.0.0.2:5051", true, false],
  ["a second agent that has already reported the machine's reboot", "other", "10.0.0.1:5052", true, false],
  ["the earlier agent of a reinstalled host", "other", "10.0.0.2:5051", false, false],
] as const) {
  test(`the same host name is ${isClash ? "a" : "no"} problem for ${what}`, (t) => {
    const agents = new AgentTable();
    const common = { info: { hostname: "h1" }, standing: { $case: "in", value: true } } as const;
    agents.apply("a", AgentRecord.fromPartial({ ...common, bootId: "boot", address: "10.0.0.1:5051" }));
    agents.apply("b", AgentRecord.fromPartial({ ...common, bootId, address }));
    const live = { agents: { confirmed: new Set(isConnected ? ["a", "b"] : ["a"]) }, hosts: { silences: new Map() } };
    const clashes = (): unknown => nameClashes({ agents } as never, live as never).nameClashes?.clashes;
    t.deepEqual(clashes(), isClash ? [{ name: "h1", addresses: ["10.0.0.1", "10.0.0.2"] }] : undefined);
    agents.apply("a", undefined);
    t.deepEqual([clashes(), agents.hostnames.has("h1")], [undefined, true]);
  });
}

test("a joining agent and the list of problems get the addresses of both machines with one name", (t) => {
  const agents = new AgentTable();
  const common = { info: { hostname: "h1" }, standing: { $case: "in", value: true } } as const;
  for (const id of ["1", "2"]) agents.apply(id, AgentRecord.fromPartial({ ...common, principal: id, bootId: id, address: `10.0.0.${id}:5051` }));
  const clash = ownNameClash({ agents } as never, "2")!;
  t.deepEqual(clash, { name: "h1", addresses: ["10.0.0.1", "10.0.0.2"] });
  const problems = clusterProblems(Status.fromPartial({ faults: { nameClashes: { clashes: [clash] } } }));
  t.regex(problems.map(({ cause }) => cause).join(), /10.0.0.1, 10.0.0.2 have the same host name h1/);
});
