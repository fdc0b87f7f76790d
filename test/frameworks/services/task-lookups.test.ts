/** How the masters' answers become the results of lookups. */
import test from "ava";
import { TaskLookups } from "../../../src/frameworks/services/task-lookups.ts";
import { MesarchError } from "../../../src/sdk/index.ts";

const taskOf = (frameworkId: string, value: string) => ({ record: { frameworkId, info: { taskId: { value } } } });

async function resultOf(findTask): Promise<unknown> {
  let result: unknown;
  const onResult = (_, each) => void (result = each);
  await new TaskLookups({ findTask, frameworkId: "services", signal: new AbortController().signal, onResult, onError: () => {} }).lookUp("web.1");
  return result;
}

test("a lookup returns the framework's own task, and treats any other as not found", async (t) => {
  const own = taskOf("services", "web.1");
  t.is(await resultOf(async () => own), own);
  t.is(await resultOf(async () => taskOf("other", "web.1")), "not_found");
  t.is(await resultOf(async () => taskOf("services", "web.12")), "not_found");
});

test("I65: only the error not_found means that the masters lack a task", async (t) => {
  const failWith = (error: Error) => resultOf(() => Promise.reject(error));
  t.is(await failWith(new MesarchError("not_found", "no such task")), "not_found");
  t.is(await failWith(new MesarchError("timed_out", "no answer")), "failed");
  t.is(await failWith(new MesarchError("no_leader", "no leader")), "failed");
  t.is(await failWith(new Error("closed")), "failed");
});
