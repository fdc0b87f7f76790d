import test from "ava";
import { once } from "node:events";
import { createServer } from "node:http";
import { revokePerson } from "../../../src/cli/security/revoke-access.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";

test("the tokens that a person has created are listed, also after that person's login has expired", async (t) => {
  const credentials = [
    { id: "t1", kind: "admin", principal: "spare", createdBy: "ann (platform)" },
    { id: "t2", kind: "admin", principal: "other", createdBy: "anna (platform)" },
  ];
  const operator = {
    revokeHolder: async () => "revoked",
    tokens: async () => ({ credentials }),
    identities: async () => ({ credentials: [] }),
    findFramework: () => Promise.reject(new MesarchError("not_found", "there is no such framework")),
  };
  const notes: string[] = [];
  await revokePerson({ operator, config: { timeout: 1_000 }, note: (line: string) => notes.push(line) }, "ann", {});
  t.regex(notes.join("\n"), /ann has created these tokens for others.*\n {2}t1 admin spare\nrevoked$/);
});

function task(taskId, person, { frameworkId = "services-id", shownState = TaskState.TASK_RUNNING } = {}) {
  const info = { taskId: { value: taskId }, labels: { labels: [{ key: "mesarch.started_by", value: person }] } };
  return { shownState, record: { frameworkId, launchId: `launch of ${taskId}`, info } };
}

/** Ann has applied /shop/web, and Ben /shop/db. Returns the killed launches. */
async function revokeAnn(flags, searchTasks) {
  const owner = { principal: "shop" };
  const services = Object.entries({ "/shop/web": "ann", "/shop/db": "ben" }).map(([id, holder]) => ({ id, owner, appliedBy: { ...owner, holder } }));
  await using server = createServer(({ url }, response) => {
    response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(url === "/mesarch/v1/services" ? services : []));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const killed: string[] = [];
  const operator = {
    revokeHolder: async () => "revoked",
    tokens: async () => ({ credentials: [] }),
    identities: async () => ({ credentials: [] }),
    findFramework: async (name) => ({ frameworkId: `${name}-id`, url: `http://127.0.0.1:${server.address().port}`, isConnected: true }),
    killTask: async (id) => killed.push(id),
    searchTasks,
  };
  await revokePerson({ operator, config: { timeout: 10_000 }, io: { env: {} }, note: () => {} }, "ann", flags);
  return killed;
}

async function* oneOffs() {
  yield [task("shop_db_.run-1", "ann"), task("shop_db_.run-2", "ben"), task("shop_db_.run-3", "ann", { shownState: TaskState.TASK_FINISHED })];
  yield [task("shop_web_.run-4", "ben"), task("shop_web_.run-5", "ann", { frameworkId: "another" })];
}

test("--stop-workloads kills the one-off commands of the person and of the stopped services, and no others", async (t) => {
  t.deepEqual(await revokeAnn({ stopWorkloads: true }, oneOffs), ["launch of shop_db_.run-1", "launch of shop_web_.run-4"]);
  for (const flags of [{}, { stopWorkloads: true, dryRun: true }]) t.deepEqual(await revokeAnn(flags, oneOffs), []);
});

test("--stop-workloads fails if the one-off commands cannot be listed", async (t) => {
  const failing = () => {
    throw new MesarchError("unavailable", "no leader");
  };
  await t.throwsAsync(revokeAnn({ stopWorkloads: true }, failing), { message: /not all stopped: one-off commands: no leader/ });
});
