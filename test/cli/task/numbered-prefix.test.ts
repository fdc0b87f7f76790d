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
