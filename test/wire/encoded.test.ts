import test from "ava";
import { encoded } from "../../src/wire/encoded.ts";
import { TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";

const named = (name: string): TaskInfo => TaskInfo.fromPartial({ taskId: { value: "t" }, agentId: { value: "a" }, name });

test("the shared buffer produces the same bytes as the generated encoder, whatever was encoded before", (t) => {
  const messages = ["long".repeat(1_000), "short", "x".repeat(3 * 1024 * 1024), "", "short"].map(named);
  const all = messages.map((message) => encoded(TaskInfo, message));
  t.deepEqual(
    all.map((bytes, i) => Buffer.compare(bytes, TaskInfo.encode(messages[i]!).finish())),
    [0, 0, 0, 0, 0],
  );
});

test("a message that fails to encode does not corrupt the next one", (t) => {
  t.throws(() => encoded(TaskInfo, { ...named("half"), command: { value: 5n } as never }));
  t.deepEqual(TaskInfo.decode(encoded(TaskInfo, named("whole"))), named("whole"));
});
