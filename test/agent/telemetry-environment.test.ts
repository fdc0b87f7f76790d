import test from "ava";
import { exporterVariables, telemetryEnvironment } from "../../src/agent/telemetry-environment.ts";
import { TaskAccepted } from "../../src/wire/gen/mesarch/v1/checkpoint.ts";

const accepted = (variables: object[] = []): TaskAccepted =>
  TaskAccepted.fromPartial({
    launchId: "1f",
    framework: { id: { value: "f,1" }, user: "", name: "" },
    task: { name: "t", taskId: { value: "t=1" }, command: { value: "id", environment: { variables } } },
  } as object);
const environmentOf = (task: TaskAccepted, own: NodeJS.ProcessEnv) => telemetryEnvironment(task, "a", exporterVariables(own));
const attributes = "service.instance.id=1f,mesos.task.id=t%3D1,mesos.framework.id=f%2C1,mesos.agent.id=a";

test("where an agent exports, its tasks are told where to, and who they are; never a secret", (t) => {
  const own = {
    OTEL_EXPORTER_OTLP_ENDPOINT: "http://collector:4318",
    OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: "grpc",
    OTEL_EXPORTER_OTLP_HEADERS: "api-key=secret",
    OTEL_EXPORTER_OTLP_CLIENT_KEY: "/key",
    OTEL_SERVICE_NAME: "agent",
  };
  const { OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_EXPORTER_OTLP_TRACES_PROTOCOL } = own;
  t.deepEqual(environmentOf(accepted(), own), {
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
    const own = {
      OTEL_EXPORTER_OTLP_ENDPOINT: "http://collector:4318",
      ...(configured !== undefined && { OTEL_EXPORTER_OTLP_PROTOCOL: configured }),
    };
    return environmentOf(accepted(), own)["OTEL_EXPORTER_OTLP_PROTOCOL"];
  };
  t.deepEqual([undefined, " ", "grpc", "http/json"].map(protocolFor), ["http/protobuf", "http/protobuf", "grpc", "http/json"]);
});

test("a task that names an exporter keeps it whole; an agent that exports nothing says nothing", (t) => {
  const own = { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "http://collector:4318/v1/traces" };
  const named = accepted([{ name: "OTEL_EXPORTER_OTLP_ENDPOINT", value: "http://other:4318" }]);
  t.deepEqual(environmentOf(named, own), { OTEL_RESOURCE_ATTRIBUTES: attributes });
  t.deepEqual(environmentOf(accepted(), { ...own, OTEL_SDK_DISABLED: "true" }), {});
  t.deepEqual(environmentOf(accepted(), { OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" }), {});
});
