/** The declarations that make ports public without allocating them: a label of the task, and an operator's list (19.6). */
import type { FrameworkPorts } from "../../../wire/gen/mesarch/v1/network.ts";
import type { TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { labelOf } from "../labels.ts";
import { isServiceInstance } from "../task-name.ts";
import { allocatedPortsOf, type PortRange, withoutPorts } from "./private-ports.ts";

/** A task label: ports in the format of `parsePortRange`, separated by commas. It may be empty. */
export const PUBLIC_PORTS_LABEL = "mesarch.public_ports";

/** For one label, and for one entry of the operators' list. */
export const MAX_DECLARED_PORTS = 64;
export const MAX_FRAMEWORK_ENTRIES = 64;
const MAX_NAME_LENGTH = 255;
const MAX_PORT = 65_535;

/** The agent's HTTP endpoint that returns an `OpenPortsReport`. */
export const OPEN_PORTS_ENDPOINT = "/network/open-ports";

export interface OpenPortsReport {
  /** Why the agent cannot close the ports of tasks. */
  readonly problem?: string | undefined;
  /** Whether it starts them all the same. */
  readonly acceptsOpenPorts?: boolean;
  /** The tasks that outsiders reach on ports that are not public. */
  readonly tasks: readonly { readonly name: string; readonly framework: string; readonly ports: readonly string[] }[];
}

/** Accepts `443`, `53/udp` and `8000-8099/tcp`. The default protocol is TCP. Returns undefined for any other text. */
export function parsePortRange(text: string): Required<PortRange> | undefined {
  const [, first, last = first, protocol] = /^([1-9]\d{0,4})(?:-([1-9]\d{0,4}))?(?:\/(tcp|udp))?$/.exec(text) ?? [];
  const [begin, end] = [Number(first), Number(last)];
  return begin <= end && end <= MAX_PORT ? { begin, end, protocol: protocol === "udp" ? "udp" : "tcp" } : undefined;
}

export function portRangeText({ begin, end, protocol }: Required<PortRange>): string {
  return `${begin === end ? begin : `${begin}-${end}`}/${protocol}`;
}

export function portsError(ports: readonly string[]): string | undefined {
  if (ports.length > MAX_DECLARED_PORTS) return `at most ${MAX_DECLARED_PORTS} ports can be public; combine them into ranges`;
  const invalid = ports.find((text) => parsePortRange(text) === undefined);
  return invalid === undefined ? undefined : `${JSON.stringify(invalid.slice(0, 64))} must be a port or a range, such as 443, 53/udp or 8000-8099`;
}

export function frameworkPortsError({ framework, taskName, ports }: FrameworkPorts): string | undefined {
  if (framework === "" || framework.length > MAX_NAME_LENGTH) return `the framework's name must have 1 to ${MAX_NAME_LENGTH} characters`;
  if (taskName.length > MAX_NAME_LENGTH) return `the task's name must have at most ${MAX_NAME_LENGTH} characters`;
  if (framework === "services") return "a service declares its public ports in its definition, with listenPorts";
  return portsError(ports);
}

/** Returns the ports that the task's label and the operators' entries declare. It omits invalid ones, so they stay private. */
export function declaredPortsOf(task: TaskInfo, framework: string, entries: readonly FrameworkPorts[]): PortRange[] {
  const parse = (texts: readonly string[]): PortRange[] => texts.flatMap((text) => parsePortRange(text) ?? []);
  const labelled = parse(labelOf(task, PUBLIC_PORTS_LABEL)?.split(",", MAX_DECLARED_PORTS) ?? []);
  // A range must not open an allocated port, which a route may protect with a password.
  const own = labelled.length === 0 ? [] : withoutPorts(labelled, allocatedPortsOf([task]));
  const matching = entries.filter((entry) => entry.framework === framework && ["", task.name].includes(entry.taskName));
  return [...own, ...parse(matching.flatMap(({ ports }) => ports))];
}

/** Whether the task runs a definition that release 0.9.0 or an earlier one stored. Its unallocated ports stay open. */
export function hasEarlierDefinition(task: TaskInfo | undefined): boolean {
  return isServiceInstance(task) && labelOf(task, PUBLIC_PORTS_LABEL) === undefined;
}
