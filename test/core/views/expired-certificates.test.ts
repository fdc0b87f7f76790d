import test from "ava";
import { clusterProblems } from "../../../src/core/model/problems/cluster.ts";
import { AgentTable } from "../../../src/core/registry/tables/agents.ts";
import { withExpiredCertificates } from "../../../src/core/views/faults.ts";
import { Status } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { AgentRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";

test("an expired certificate is named as the cause only for the lost host that has it", (t) => {
  const agents = new AgentTable();
  const lost = ["h1", "h2"].map((name) => ({ name, isSilent: false }));
  for (const { name } of lost)
    agents.apply(name, AgentRecord.fromPartial({ info: { hostname: name }, principal: `of-${name}`, standing: { $case: "in", value: true } }));
  const lostHosts = withExpiredCertificates({ agents } as never, lost, ["of-h2"]);
  const causes = clusterProblems(Status.fromPartial({ faults: { lostHosts } })).map(({ cause }) => cause);
  t.deepEqual(
    causes.filter((cause) => cause.includes("certificate")),
    ["the agent on h2 is refused, because its certificate has expired"],
  );
});
