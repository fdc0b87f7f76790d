import test from "ava";
import { encoded } from "../../src/wire/encoded.ts";
import { TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";

const named = (name: string): TaskInfo => TaskInfo.fromPartial({ taskId: { value: "t" }, agentId: { value: "a" }, name });

test("a message that fails to encode does not corrupt the next one", (t) => {
  t.throws(() => encoded(TaskInfo, { ...named("half"), command: { value: 5n } as never }));
  t.deepEqual(TaskInfo.decode(encoded(TaskInfo, named("whole"))), named("whole"));
});

test("an encoding is not changed by later ones, also if one is made inside another", (t) => {
  const first = encoded(TaskInfo, named("first"));
  const outer = encoded({ encode: (name: string, writer) => writer!.string(name).bytes(encoded(TaskInfo, named("inner"))) }, "a");
  t.deepEqual(TaskInfo.decode(first), named("first"));
  t.deepEqual([outer.subarray(0, 2), TaskInfo.decode(outer.subarray(3))], [Uint8Array.of(1, 97), named("inner")]);
});
