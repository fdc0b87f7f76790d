import test from "ava";
import { encoded } from "../../src/wire/encoded.ts";
import { TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";

const named = (name: string): TaskInfo => TaskInfo.fromPartial({ taskId: { value: "t" }, agentId: { value: "a" }, name });

test("a message that fails to encode does not corrupt the next one", (t) => {
  t.throws(() => encoded(TaskInfo, { ...named("half"), command: { value: 5n } as never }));
  t.deepEqual(TaskInfo.decode(encoded(TaskInfo, named("whole"))), named("whole"));
});
