import test from "ava";
import { jsonOf } from "../../../../src/core/views/registry-dump.ts";
import { withoutSecrets } from "../../../../src/core/model/redaction/tasks.ts";
import { uriWithoutSecrets } from "../../../../src/util/base/redaction.ts";
import { FrameworkInfo, TaskInfo } from "../../../../src/wire/gen/mesos/v1/mesos.ts";

test("a task's secrets are redacted in variables, volumes and image credentials", (t) => {
  const secret = { type: 2, value: { data: Buffer.from("hunter2") } };
  const task = TaskInfo.fromPartial({
    name: "web",
    command: { environment: { variables: [{ name: "PASSWORD", type: 2, secret }] } },
    container: {
      volumes: [{ containerPath: "token", source: { type: 3, secret } }],
      mesos: { image: { type: 2, docker: { name: "web", credential: { principal: "web", secret: "hunter2" } } } },
    },
  });
  const redacted = withoutSecrets(task);
  t.like(redacted, {
    name: "web",
    command: { environment: { variables: [{ name: "PASSWORD" }] } },
    container: { volumes: [{ containerPath: "token" }] },
  });
  t.false(Buffer.from(TaskInfo.encode(redacted).finish()).includes("hunter2"));
  t.true(Buffer.from(TaskInfo.encode(task).finish()).includes("hunter2"));
});

test("the environments of executors and checks, and the secrets of CSI volumes, are hidden", (t) => {
  const secret = { type: 2, value: { data: Buffer.from("hunter2") } };
  const command = { value: "true", environment: { variables: [{ name: "PASSWORD", value: "hunter2" }] } };
  const staticProvisioning = { nodeStageSecrets: { key: secret }, nodePublishSecrets: { key: secret } };
  for (const part of [
    { healthCheck: { command } },
    { check: { command: { command } } },
    { executor: { command } },
    { executor: { container: { mesos: { image: { docker: { name: "web", config: secret } } } } } },
    { container: { volumes: [{ source: { csiVolume: { staticProvisioning } } }] } },
  ]) {
    const task = TaskInfo.fromPartial(part as never);
    const hasSecret = (info: TaskInfo): boolean => Buffer.from(TaskInfo.encode(info).finish()).includes("hunter2");
    t.deepEqual([hasSecret(task), hasSecret(withoutSecrets(task))], [true, false], Object.keys(part)[0]);
  }
});

test("the commands of tasks, executors and checks keep only their programs", (t) => {
  const command = { value: "serve hunter2", arguments: ["serve", "hunter2"] };
  const container = { docker: { image: "web", parameters: [{ key: "health-cmd", value: "check hunter2" }] } };
  const task = TaskInfo.fromPartial({ command, container, executor: { command }, healthCheck: { command }, check: { command: { command } } });
  for (const shown of [withoutSecrets(task), JSON.parse(jsonOf(task, false))]) {
    t.notRegex(JSON.stringify(shown), /hunter2/);
    t.is(shown.command.value, "serve (hidden)");
  }
});

test("passwords and keys in URIs are redacted in responses and in dumps", (t) => {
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

test("secrets are redacted in all common forms of URIs", (t) => {
  for (const [uri, shown] of [
    ["https://files.example?user=a@b&signature=hunter2", "https://files.example?…"],
    ["s3a://key:hunter/2@bucket/a", "s3a://bucket/a"],
    ["ftp://ann@example.org:hunter2@files.example:21/a", "ftp://files.example:21/a"],
    ["https://files.example:8443/tool@1.2.tgz", "https://files.example:8443/tool@1.2.tgz"],
    ["https://ann:hunter2@[::1]:8443/tool@1.2.tgz", "https://[::1]:8443/tool@1.2.tgz"],
    ["http://[::1]/tool@1.2.tgz", "http://[::1]/tool@1.2.tgz"],
  ]) {
    t.is(uriWithoutSecrets(uri), shown);
  }
});

test("a map key with the name of a redacted field breaks neither responses nor dumps", (t) => {
  for (const key of ["environment", "uris", "parameters", "secret", "config", "credential"]) {
    const filters = { minAllocatableResources: { quantities: [{ quantities: { [key]: { value: 1 } } }] } };
    const framework = FrameworkInfo.fromPartial({ name: "web", offerFilters: { [key]: filters, other: filters } });
    t.is(withoutSecrets(framework).name, "web", key);
    t.is(JSON.parse(jsonOf(framework, false)).name, "web", key);
  }
});
