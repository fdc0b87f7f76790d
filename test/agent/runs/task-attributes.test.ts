import test from "ava";
import { describeOutput, nameAttributes, taskHostOf } from "../../../src/agent/runs/task-attributes.ts";
import { telemetryEnvironment } from "../../../src/agent/runs/telemetry-environment.ts";
import { withInheritedTelemetry } from "../../../src/core/model/inherited-telemetry.ts";
import { parseKeyValueList } from "../../../src/telemetry/key-value-list.ts";
import { TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";

const HOST = { agentId: "a", hostname: "h1", namespace: "c1" };
const NAMES = { "service.name": "shop/web", "service.version": "v2", "service.namespace": "c1", "host.name": "h1" };
const IDS = { "service.instance.id": "1f", "mesos.task.id": "t", "mesos.framework.id": "f", "mesos.agent.id": "a" };
const launch = (name, labels = {}) =>
  TaskAccepted.fromPartial({
    launchId: "1f",
    framework: { id: { value: "f" }, name: "services", principal: "team" },
    task: { name, taskId: { value: "t" }, labels: { labels: Object.entries(labels).map(([key, value]) => ({ key, value })) } },
  });
const INSTANCE = launch("web.shop", { "mesarch.instance": "/shop/web #0", "mesarch.version": "v2" });

test("an instance is named after its service, and any other task after itself", (t) => {
  t.deepEqual(nameAttributes(INSTANCE, HOST), NAMES);
  t.like(nameAttributes(launch("backup"), HOST), { "service.name": "backup", "service.version": undefined });
});

test("tasks have the namespace that their agent exports", (t) => {
  const namespaceWith = (env) => taskHostOf({ identity: { clusterId: "c1" } }, {}, env).namespace;
  t.deepEqual([{}, { OTEL_RESOURCE_ATTRIBUTES: "service.namespace=prod" }].map(namespaceWith), ["c1", "prod"]);
});

test("a task's own attributes replace its names one at a time, in its variables and in its output", (t) => {
  const own = { OTEL_RESOURCE_ATTRIBUTES: "service.version=1.2, team=a%2Cb" };
  const expected = { ...IDS, ...NAMES, "service.version": "1.2", team: "a,b" };
  const variables = withInheritedTelemetry(own, telemetryEnvironment(INSTANCE, "a", undefined, NAMES));
  t.deepEqual(parseKeyValueList(variables.OTEL_RESOURCE_ATTRIBUTES).pairs, expected);
  t.is(variables.OTEL_RESOURCE_ATTRIBUTES.split("service.version").length, 2);
  t.deepEqual(describeOutput(INSTANCE, HOST, own).attributes, { ...expected, "mesarch.owner": "team" });
});

test("a task can rename its output, but cannot change its owner or its task id", (t) => {
  const own = { OTEL_SERVICE_NAME: "cart", OTEL_RESOURCE_ATTRIBUTES: "service.name=x,mesarch.owner=other,mesos.task.id=other" };
  t.like(describeOutput(INSTANCE, HOST, own), {
    owner: "team",
    attributes: { "service.name": "cart", "mesarch.owner": "team", "mesos.task.id": "t" },
  });
});

test("a long name is cut to valid text", (t) => {
  const task = launch(`a${"😀".repeat(200)}`);
  t.regex(telemetryEnvironment(task, "a", undefined, nameAttributes(task, HOST)).OTEL_RESOURCE_ATTRIBUTES, /service\.name=a%F0.*%EF%BF%BD,/);
});
