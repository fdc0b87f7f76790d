import test from "ava";
import { exporterVariables, telemetryEnvironment } from "../../../src/agent/runs/telemetry-environment.ts";
import { TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";

const accepted = (variables: object[] = []): TaskAccepted =>
  TaskAccepted.fromPartial({
    launchId: "1f",
    framework: { id: { value: "f,1" }, user: "", name: "" },
    task: { name: "t", taskId: { value: "t=1" }, command: { value: "id", environment: { variables } } },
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

test("a task's own exporter is not overridden, and an agent that exports nothing sets no variables", (t) => {
  const agentEnvironment = { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "http://collector:4318/v1/traces" };
  const named = accepted([{ name: "OTEL_EXPORTER_OTLP_ENDPOINT", value: "http://other:4318" }]);
  t.deepEqual(environmentOf(named, agentEnvironment), { OTEL_RESOURCE_ATTRIBUTES: attributes });
  t.deepEqual(environmentOf(accepted(), { ...agentEnvironment, OTEL_SDK_DISABLED: "true" }), {});
  t.deepEqual(environmentOf(accepted(), { OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" }), {});
});
