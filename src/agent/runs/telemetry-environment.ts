/** The OpenTelemetry variables in a task's environment, which make the task export to the same collector as the agent. */
import { DEFAULT_PROTOCOL } from "../../telemetry/configuration.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { idAttributes } from "./task-attributes.ts";

/** Tasks inherit endpoints and protocols. Variables that may be secret, such as headers and keys, are excluded. */
const INHERITED_VARIABLES = /^OTEL_EXPORTER_OTLP_((TRACES|METRICS|LOGS)_)?(ENDPOINT|PROTOCOL)$/;
/** Matches a URL that may contain credentials or an API key. */
const SECRET = /[@?]/;

type Variables = Readonly<Record<string, string>>;

/** Returns the agent's exporter variables that are safe to pass to tasks, or undefined if the agent exports nothing. */
export function exporterVariables(agentEnvironment: NodeJS.ProcessEnv): Variables | undefined {
  const exporter = Object.entries(agentEnvironment as Variables).filter(([name, value]) => INHERITED_VARIABLES.test(name) && value.trim() !== "");
  const isOff = agentEnvironment["OTEL_SDK_DISABLED"]?.trim().toLowerCase() === "true" || !exporter.some(([name]) => name.endsWith("_ENDPOINT"));
  if (isOff) return undefined;
  if (exporter.some(([, value]) => SECRET.test(value))) return {};
  // SDKs differ in their default protocol, so the agent's default is passed explicitly.
  return { OTEL_EXPORTER_OTLP_PROTOCOL: DEFAULT_PROTOCOL, ...Object.fromEntries(exporter) };
}

/**
 * Returns the variables that a task inherits, unless it has its own: see `withInheritedTelemetry`. It gets its `names` also from an
 * agent that exports nothing, because it may have a collector of its own.
 */
export function telemetryEnvironment(accepted: TaskAccepted, agentId: string, exporter?: Variables, names?: Variables): Variables | undefined {
  if (exporter === undefined && names === undefined) return undefined;
  const attributes = Object.entries({ ...idAttributes(accepted, agentId), ...names });
  return { ...exporter, OTEL_RESOURCE_ATTRIBUTES: attributes.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join(",") };
}
