import test from "ava";
import { AgentTable } from "../../../src/core/registry/tables/agents.ts";
import { nameClashes } from "../../../src/core/views/name-clashes.ts";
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
