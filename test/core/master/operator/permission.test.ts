import test from "ava";
import { mesosCommandDenial, commandDenial } from "../../../../src/core/master/operator/permission.ts";
import { Call, Call_Type } from "../../../../src/wire/gen/mesos/v1/master/master.ts";

test("a command without a permission is denied, even to an admin", (t) => {
  const admin = { policy: {}, caller: { principal: "ann", kind: "admin" } } as const;
  const tables = undefined as never;
  t.is(commandDenial(tables, { $case: "stepDown", value: {} } as never, admin), undefined);
  t.regex(commandDenial(tables, { $case: "future", value: {} } as never, admin)!, /no permission/);
  t.is(mesosCommandDenial(tables, Call.fromPartial({ type: Call_Type.MARK_AGENT_GONE }), admin), undefined);
  t.regex(mesosCommandDenial(tables, Call.fromPartial({ type: Call_Type.DRAIN_AGENT }), admin)!, /no permission/);
});
