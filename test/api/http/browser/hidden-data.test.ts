import test from "ava";
import { OperatorEndpoint } from "../../../../src/api/http/browser/operator-endpoint.ts";
import { OperatorResponse } from "../../../../src/wire/gen/mesarch/v1/operator.ts";

/** Returns the `data` of a task and of its status, as the response to a call has them. */
async function dataIn(call: string): Promise<string[]> {
  const data = Buffer.from("hunter2");
  const response = OperatorResponse.fromPartial({ answer: { $case: "tasks", value: { tasks: [{ record: { info: { data }, status: { data } } }] } } });
  let text = "";
  const exchange = {
    rest: call,
    method: "POST",
    target: { query: new URLSearchParams() },
    header: () => "application/json",
    body: async () => Buffer.from("{}"),
    parts: async (_headers, parts) => (text = (await Array.fromAsync(parts)).join("")),
  };
  await new OperatorEndpoint({}).handle(exchange, { operators: { call: async () => response } });
  const { info, status } = JSON.parse(text).answer.value.tasks[0].record;
  return [info.data, status.data];
}

test("the data of a task is base64 also in a list, which hides it", async (t) => {
  t.deepEqual(await dataIn("listTasks"), [btoa("(hidden)"), btoa("(hidden)")]);
  t.deepEqual(await dataIn("getTask"), [btoa("hunter2"), btoa("hunter2")]);
});
