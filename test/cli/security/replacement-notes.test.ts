import { status } from "@grpc/grpc-js";
import test from "ava";
import { notesAfterReplacement } from "../../../src/cli/commands/authority.ts";
import { OperatorClient } from "../../../src/sdk/index.ts";
import { CredentialPage } from "../../../src/wire/gen/mesarch/v1/credentials.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";

test("1.10: authority replace announces renewals only if the leader requests them", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  using operator = new OperatorClient({ masters: master.address });
  await operator.nextLeader();

  master.onOperator = () => ({ $case: "credentials", value: CredentialPage.fromPartial({ renewals: {} }) });
  t.regex((await notesAfterReplacement(operator))[0]!, /connected daemons are renewing/);

  master.onOperator = () => ({ $case: "credentials", value: CredentialPage.fromPartial({}) });
  const underOlderLeader = (await notesAfterReplacement(operator)).join("\n");
  t.regex(underOlderLeader, /older version, so daemons may take up to 30 days/);
  t.notRegex(underOlderLeader, /are renewing|identity list/);

  master.onOperator = () => ({ refuse: status.PERMISSION_DENIED, details: "not allowed" });
  t.is((await notesAfterReplacement(operator))[0], "a new CA now issues certificates");
});
