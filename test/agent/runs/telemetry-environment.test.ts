import test from "ava";
import { exporterVariables, telemetryEnvironment } from "../../../src/agent/runs/telemetry-environment.ts";
import { withInheritedTelemetry } from "../../../src/core/model/inherited-telemetry.ts";
import { TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";

const accepted = (): TaskAccepted =>
  TaskAccepted.fromPartial({
    launchId: "1f",
    framework: { id: { value: "f,1" }, user: "", name: "" },
    task: { name: "t", taskId: { value: "t=1" }, command: { value: "id" } },
  } as object);
const environmentOf = (task: TaskAccepted, agentEnvironment: NodeJS.ProcessEnv) =>
  telemetryEnvironment(task, "a", exporterVariables(agentEnvironment));
const attributes = "service.instance.id=1f,mesos.task.id=t%3D1,mesos.framework.id=f%2C1,mesos.agent.id=a";

test("tasks of an exporting agent receive its endpoint and their resource attributes, but no secrets", (t) => {
  const agentEnvironment = {
    OTEL_EXPORTER_OTLP_ENDPOINT: "http://collector:4318",
    OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: "grpc",
    OTEL_EXPORTER_OTLP_HEADERS: "api-key=secret",
    OTEL_EXPORTER_OTLP_CLIENT_KEY: "/key",
    OTEL_SERVICE_NAME: "agent",
  };
  const { OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_EXPORTER_OTLP_TRACES_PROTOCOL } = agentEnvironment;
  t.deepEqual(environmentOf(accepted(), agentEnvironment), {
    OTEL_EXPORTER_OTLP_ENDPOINT,
    OTEL_EXPORTER_OTLP_PROTOCOL: "http/protobuf",
    OTEL_EXPORTER_OTLP_TRACES_PROTOCOL,
    OTEL_RESOURCE_ATTRIBUTES: attributes,
  });
  for (const secret of ["http://user:secret@collector:4318", "http://collector:4318/?key=secret"]) {
    t.deepEqual(environmentOf(accepted(), { OTEL_EXPORTER_OTLP_ENDPOINT: secret }), { OTEL_RESOURCE_ATTRIBUTES: attributes });
  }
});

test("a task gets the protocol that its agent uses, whether that is configured or the default", (t) => {
  const protocolFor = (configured: string | undefined): string | undefined => {
    const agentEnvironment = {
      OTEL_EXPORTER_OTLP_ENDPOINT: "http://collector:4318",
      ...(configured !== undefined && { OTEL_EXPORTER_OTLP_PROTOCOL: configured }),
    };
    return environmentOf(accepted(), agentEnvironment)["OTEL_EXPORTER_OTLP_PROTOCOL"];
  };
  t.deepEqual([undefined, " ", "grpc", "http/json"].map(protocolFor), ["http/protobuf", "http/protobuf", "grpc", "http/json"]);
});

test("an agent that exports nothing sets no variables", (t) => {
  t.is(environmentOf(accepted(), { OTEL_EXPORTER_OTLP_ENDPOINT: "http://collector:4318", OTEL_SDK_DISABLED: "true" }), undefined);
  t.is(environmentOf(accepted(), { OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" }), undefined);
});

/** The variables of an exporter, without their common prefix. */
function merged(own: object, inherited: object): object {
  const rename = (variables, change) => Object.fromEntries(Object.entries(variables).map(([name, value]) => [change(name), value]));
  const [long, short] = [(name) => `OTEL_EXPORTER_OTLP_${name}`, (name) => name.replace("OTEL_EXPORTER_OTLP_", "")];
  return rename(withInheritedTelemetry(rename(own, long), rename(inherited, long)), short);
}

test("a task's own variables win one at a time", (t) => {
  const inherited = { ENDPOINT: "agent", PROTOCOL: "grpc" };
  t.deepEqual(merged({ HEADERS: "key=1" }, inherited), { ...inherited, HEADERS: "key=1" });
  t.deepEqual(merged({ PROTOCOL: "http/json" }, { ...inherited, LOGS_PROTOCOL: "grpc" }), { ENDPOINT: "agent", PROTOCOL: "http/json" });
  const own = { OTEL_RESOURCE_ATTRIBUTES: "service.name=shop" };
  t.deepEqual(withInheritedTelemetry(own, { OTEL_RESOURCE_ATTRIBUTES: attributes }), own);
});

test("a task's own endpoint is neither overridden by the agent's endpoint of one signal, nor given the agent's protocol", (t) => {
  const inherited = { ENDPOINT: "agent", TRACES_ENDPOINT: "agent/traces", PROTOCOL: "grpc" };
  t.deepEqual(merged({ ENDPOINT: "own" }, inherited), { ENDPOINT: "own" });
  t.deepEqual(merged({ TRACES_ENDPOINT: "own" }, inherited), {
    ENDPOINT: "agent",
    TRACES_ENDPOINT: "own",
    METRICS_PROTOCOL: "grpc",
    LOGS_PROTOCOL: "grpc",
  });
});

test("an empty variable of a task counts as unset", (t) => {
  const inherited = { ENDPOINT: "agent", PROTOCOL: "grpc", LOGS_PROTOCOL: "http/json" };
  t.deepEqual(merged({ ENDPOINT: "", PROTOCOL: " " }, inherited), inherited);
  t.deepEqual(merged({ TRACES_ENDPOINT: "" }, inherited), { ...inherited, TRACES_ENDPOINT: "" });
  t.deepEqual(withInheritedTelemetry({ OTHER: "" }, {}), { OTHER: "" });
});
