/** Decides which of its agent's OpenTelemetry variables a task gets, given the variables that its owner has set. */

type Variables = Readonly<Record<string, string>>;

const PREFIX = "OTEL_EXPORTER_OTLP_";
const [ENDPOINT, PROTOCOL] = [`${PREFIX}ENDPOINT`, `${PREFIX}PROTOCOL`];
const SIGNALS = ["TRACES", "METRICS", "LOGS"];
const ATTRIBUTES = "OTEL_RESOURCE_ATTRIBUTES";

/**
 * `own` is the whole environment from the task's definition, its image and its environment files. Each of its variables wins,
 * unless it is empty, which OpenTelemetry treats as unset. An inherited variable is also left out if it would defeat one of them:
 *
 * - An SDK prefers the variable of one signal to the general one, so the agent's `…_TRACES_ENDPOINT` would override the task's `…_ENDPOINT`.
 * - The agent's protocol describes the agent's collector, so it must not apply to an endpoint of the task.
 *
 * The task's own resource attributes replace the inherited ones. If those include names, they are replaced only one at a time.
 */
export function withInheritedTelemetry(own: Variables, inherited: Variables | undefined): Variables {
  if (inherited === undefined) return own;
  const isOwn = (name: string): boolean => (own[name] ?? "").trim() !== "";
  const kept = new Map(Object.entries(inherited));
  const ownSignals = SIGNALS.filter((signal) => isOwn(ENDPOINT) || isOwn(`${PREFIX}${signal}_ENDPOINT`));
  if (ownSignals.length > 0) kept.delete(PROTOCOL);
  for (const signal of SIGNALS) {
    const [endpoint, protocol] = [`${PREFIX}${signal}_ENDPOINT`, `${PREFIX}${signal}_PROTOCOL`];
    const inheritedProtocol = inherited[protocol] ?? inherited[PROTOCOL];
    if (ownSignals.includes(signal)) kept.delete(endpoint);
    if (ownSignals.includes(signal) || isOwn(PROTOCOL)) kept.delete(protocol);
    else if (ownSignals.length > 0 && inheritedProtocol !== undefined) kept.set(protocol, inheritedProtocol);
  }
  const merged = { ...own, ...Object.fromEntries(kept.entries().filter(([name]) => !isOwn(name))) };
  const attributes = inherited[ATTRIBUTES]?.split(",") ?? [];
  if (!isOwn(ATTRIBUTES) || !attributes.some((pair) => keyOf(pair) === "service.name")) return merged;
  const ownKeys = new Set(own[ATTRIBUTES]!.split(",").map(keyOf));
  return { ...merged, [ATTRIBUTES]: [...attributes.filter((pair) => !ownKeys.has(keyOf(pair))), own[ATTRIBUTES]].join() };
}

function keyOf(pair: string): string {
  return pair.split("=", 1)[0]!.trim();
}
