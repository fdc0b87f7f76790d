import test from "ava";
import { readByPrefix } from "../../../src/cli/task/numbered-prefix.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";

/** The master knows only whole ids, and has one task on each page. Returns the id that was found, and the notes. */
async function find(id, live, finished = [], read) {
  const tasks = [...finished, ...live].map((value) => ({ record: { info: { taskId: { value } } }, finished: !live.includes(value) }));
  const operator = {
    task: async (whole) =>
      tasks.find(({ record }) => record.info.taskId.value === whole) ?? Promise.reject(new MesarchError("not_found", "no such task")),
    async call({ value: { query } }) {
      const index = Number(query.after ?? 0);
      return {
        answer: { $case: "tasks", value: { tasks: tasks.slice(index, index + 1), next: index < tasks.length ? String(index + 1) : undefined } },
      };
    },
  };
  const notes = [];
  const task = await readByPrefix({ operator, note: (line) => notes.push(line) }, id, read ?? operator.task);
  return [task.record.info.taskId.value, ...notes];
}

test("a unique prefix that omits three digits finds its task, live ones first, and names it", async (t) => {
  const found = ["build-48291", "no task has the id build-48; this is build-48291"];
  t.deepEqual(await find("build-48", ["rebuild-48000", "build-48291"]), found);
  t.deepEqual(await find("build-48", [], ["build-48291"]), found);
  t.deepEqual(await find("build-48", ["build-48291"], ["build-48000"]), found);
  t.deepEqual(await find("build-48", ["build-48291"], ["build-48"]), ["build-48"]);
});

test("a prefix finds nothing if it omits fewer digits, or is not unique", async (t) => {
  for (const live of [[], ["web-14"], ["web-145"], ["web-1456", "web-1457"]]) await t.throwsAsync(find("web-1", live), { code: "not_found" });
});

test("the id of a task whose log is missing is no prefix of another", async (t) => {
  const read = async (id) => Promise.reject(new MesarchError("not_found", `${id} has no log`));
  await t.throwsAsync(find("build-48", ["build-48291"], ["build-48"], read), { message: "build-48 has no log" });
});

test("several finished runs of one task id are not ambiguous", async (t) => {
  t.is((await find("build-48", [], ["build-48291", "build-48291"]))[0], "build-48291");
});

/** Returns the number of pages that a search asked for, before the command failed as it does without a search. */
async function countPages(t, tasksOnPage): Promise<number> {
  let pages = 0;
  async function call() {
    const tasks = tasksOnPage((pages += 1)).map((value) => ({ record: { info: { taskId: { value } } }, finished: false }));
    return { answer: { $case: "tasks", value: { tasks, next: pages < 1_000 ? "more" : undefined } } };
  }
  const read = async (id) => (id === "web-1" ? Promise.reject(new MesarchError("not_found", "no such task")) : id);
  await t.throwsAsync(readByPrefix({ operator: { call }, note() {} }, "web-1", read), { code: "not_found" });
  return pages;
}

test("a search ends at the second live match", async (t) => {
  t.is(await countPages(t, (page) => [`web-1000${page}`]), 2);
});

test("a search that is too long finds nothing", async (t) => {
  t.is(await countPages(t, (page) => (page === 1 ? ["web-1000"] : [])), 50);
});

test("a search that fails leaves the task not found", async (t) => {
  await countPages(t, () => {
    throw new MesarchError("timed_out", "no answer");
  });
});
