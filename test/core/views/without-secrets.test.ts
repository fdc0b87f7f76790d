import test from "ava";
import { jsonOf } from "../../../src/core/views/registry-dump.ts";
import { withoutSecrets } from "../../../src/core/views/without-secrets.ts";
import { TaskInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";

test("what a task is given as a secret is not told, in whatever form", (t) => {
  const secret = { type: 2, value: { data: Buffer.from("hunter2") } };
  const task = TaskInfo.fromPartial({
    name: "web",
    command: { environment: { variables: [{ name: "PASSWORD", type: 2, secret }] } },
    container: {
      volumes: [{ containerPath: "token", source: { type: 3, secret } }],
      mesos: { image: { type: 2, docker: { name: "web", credential: { principal: "web", secret: "hunter2" } } } },
    },
  });
  const told = withoutSecrets(task);
  t.like(told, {
    name: "web",
    command: { environment: { variables: [{ name: "PASSWORD" }] } },
    container: { volumes: [{ containerPath: "token" }] },
  });
  t.false(Buffer.from(TaskInfo.encode(told).finish()).includes("hunter2"));
  t.true(Buffer.from(TaskInfo.encode(task).finish()).includes("hunter2"));
});

test("passwords and keys in URIs are not shown, in an answer or in a dump", (t) => {
  const uris = ["https://ann:hunter2@files.example/a.tgz", "https://files.example/b?signature=hunter2", "/srv/c?d@e"].map((value) => ({ value }));
  const task = TaskInfo.fromPartial({ command: { uris }, executor: { command: { uris } } });
  const shown = ["https://files.example/a.tgz", "https://files.example/b?…", "/srv/c?d@e"];
  for (const { command, executor } of [withoutSecrets(task), JSON.parse(jsonOf(task, false))]) {
    for (const each of [command, executor.command])
      t.deepEqual(
        each.uris.map(({ value }) => value),
        shown,
      );
  }
  t.true(jsonOf(task).includes("hunter2"));
});
