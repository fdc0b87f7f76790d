/** What a program that uses OpenTelemetry finds in a task's environment, so that it reports to the same collector as the agent. */
import { DEFAULT_PROTOCOL } from "../telemetry/configuration.ts";
import type { TaskAccepted } from "../wire/gen/mesarch/v1/checkpoint.ts";
import { commandBehind } from "./run-spec.ts";

/** Where to, and how; what may be secret, such as headers and keys, is left out. */
const PASSED_ON = /^OTEL_EXPORTER_OTLP_((TRACES|METRICS|LOGS)_)?(ENDPOINT|PROTOCOL)$/;
/** Credentials, or a key. */
const SECRET = /[@?]/;

type Variables = Readonly<Record<string, string>>;

/** The exporter of an agent with this environment, as its tasks may know it; undefined where it exports nothing. */
export function exporterVariables(own: NodeJS.ProcessEnv): Variables | undefined {
  const exporter = Object.entries(own as Variables).filter(([name, value]) => PASSED_ON.test(name) && value.trim() !== "");
  const isOff = own["OTEL_SDK_DISABLED"]?.trim().toLowerCase() === "true" || !exporter.some(([name]) => name.endsWith("_ENDPOINT"));
  if (isOff) return undefined;
  if (exporter.some(([, value]) => SECRET.test(value))) return {};
  // SDKs differ in their default protocol, so the agent's default is passed explicitly.
  return { OTEL_EXPORTER_OTLP_PROTOCOL: DEFAULT_PROTOCOL, ...Object.fromEntries(exporter) };
}

/** A task that names an exporter itself is told only who it is. */
export function telemetryEnvironment(accepted: TaskAccepted, agentId: string, exporter: Variables | undefined): Record<string, string> {
  if (exporter === undefined) return {};
  const { launchId, framework, task } = accepted;
  const ids = {
    "service.instance.id": launchId,
    "mesos.task.id": task?.taskId?.value,
    "mesos.framework.id": framework?.id?.value,
    "mesos.agent.id": agentId,
  };
  const attributes = Object.entries(ids).flatMap(([name, id]) => (id === undefined || id === "" ? [] : [`${name}=${encodeURIComponent(id)}`]));
  const namesExporter = commandBehind(accepted)?.environment?.variables.some(({ name }) => name?.startsWith("OTEL_EXPORTER_OTLP_")) === true;
  return { ...(!namesExporter && exporter), OTEL_RESOURCE_ATTRIBUTES: attributes.join(",") };
}
