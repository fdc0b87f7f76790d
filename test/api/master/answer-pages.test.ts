/** Answers to operators that would be larger than one message. */
import assert from "node:assert/strict";
import test from "ava";
import { systemClock } from "../../../src/util/async/clock.ts";
import { encodeAnswer } from "../../../src/api/grpc/encoded-answer.ts";
import { fitted } from "../../../src/api/master/answer-pages.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { OperatorResponse, type OperatorRequest } from "../../../src/wire/gen/mesarch/v1/operator.ts";

/** Two fit one answer, three do not. */
const big = "x".repeat(limits.answerBytes / 2 - 1_000);

async function ask(call: object, answer: object): Promise<unknown> {
  const response = await fitted({ allowStale: false, call } as OperatorRequest, OperatorResponse.fromPartial({ answer } as never), systemClock);
  const bytes = encodeAnswer(response);
  if (bytes.length > limits.messageBytes) throw new Error("larger than a message");
  assert.deepEqual(OperatorResponse.decode(bytes), OperatorResponse.decode(OperatorResponse.encode(response).finish()));
  return response.answer!.value;
}

/** The ids of each page, when a master has so many in one of its own. */
async function pages($case: "agents" | "frameworks", ids: readonly string[]): Promise<string[]> {
  const views = ids.map((id) => ({ id, record: { info: { hostname: big } } }));
  const call = $case === "agents" ? "listAgents" : "listFrameworks";
  const found: string[] = [];
  for (let after: string | undefined, first = true; first || after !== undefined; first = false) {
    const rest = views.filter(({ id }) => id > (after ?? ""));
    const answer = (await ask({ $case: call, value: { after } }, { $case, value: { [$case]: rest } })) as Record<string, { id: string }[]> & { next?: string };
    found.push(answer[$case]!.map(({ id }) => id).join());
    after = answer.next;
  }
  return found;
}

test("13.4 agents and frameworks come in pages, in the order of their ids", async (t) => {
  for (const kind of ["agents", "frameworks"] as const) {
    t.deepEqual(await pages(kind, ["a", "b", "c", "d", "e"]), ["a,b", "c,d", "e"]);
    t.deepEqual(await pages(kind, ["a", "b"]), ["a,b"]);
    t.deepEqual(await pages(kind, []), [""]);
  }
});

test("13.4 a list of tasks that is cut says so", async (t) => {
  const tasks = ["t3", "t2", "t1"].map((launchId) => ({ record: { launchId, agentId: big } }));
  const list = { $case: "listTasks", value: {} };
  const cut = (await ask(list, { $case: "tasks", value: { tasks } })) as { tasks: { record: { launchId: string } }[]; truncated: boolean };
  t.deepEqual(cut.tasks.map(({ record }) => record.launchId), ["t3", "t2"]);
  t.true(cut.truncated);
  t.like(await ask(list, { $case: "tasks", value: { tasks: tasks.slice(1) } }), { truncated: false });
});

test("13.4 a page of the registry ends before it is too large, and goes on after its last row", async (t) => {
  const rows = ["a/1", "f/1", "t/1"].map((key) => ({ key, json: big }));
  const cut = await ask({ $case: "dumpRegistry", value: {} }, { $case: "registry", value: { rows, next: "" } });
  t.like(cut, { next: "f/1" });
  t.like(await ask({ $case: "dumpRegistry", value: {} }, { $case: "registry", value: { rows: rows.slice(2), next: "t/1" } }), { next: "t/1" });
});
