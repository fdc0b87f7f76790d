/** Turns a task's request for loopback ports into the settings of its container's relay. */
import type { AgentState, Run } from "../../core/agent/state.ts";
import { ownerOfTask } from "../../core/model/access/task-owner.ts";
import type { RunSpec } from "../../core/interfaces/containers.ts";
import { parseResolver } from "../../core/model/containers/container-dns.ts";
import { labelOf } from "../../core/model/labels.ts";
import { LOOPBACK_PORTS_LABEL, parseLoopbackPorts, type RelayingRun } from "../../core/model/containers/loopback-ports.ts";
import { DNS_SEARCH_VARIABLE } from "../../core/model/network/service-dns.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";

/** Call it when the container has its name files, because the relay asks the same name servers. Throws `invalid`. */
export function withLoopbackRelay(spec: RunSpec, task: TaskInfo | undefined): RunSpec {
  const { container } = spec;
  const label = labelOf(task, LOOPBACK_PORTS_LABEL);
  const domain = spec.environment[DNS_SEARCH_VARIABLE];
  if (label === undefined || domain === undefined || container === undefined || container.network !== undefined) return spec;
  const wanted = parseLoopbackPorts(label);
  if (wanted === undefined) throw new MesarchError("invalid", `the label ${LOOPBACK_PORTS_LABEL} is not a list of loopback ports`);
  const ports = wanted.map(({ address = "127.0.0.1", port, service, targetPort, optional }) => {
    return { address, port, name: `${service}.${domain}`, targetPort, optional: optional === true };
  });
  const { nameservers = [] } = parseResolver(container.nameFiles?.["resolv.conf"] ?? "");
  return { ...spec, container: { ...container, loopbackRelay: { ports, nameservers } } };
}

export function relayingRuns({ runs }: Pick<AgentState, "runs">): RelayingRun[] {
  return [...runs.values()].flatMap((run) => asRelaying(run) ?? []);
}

/** A task can name any domain, but the masters have checked its owner. */
function asRelaying({ id, tasks }: Run): RelayingRun | undefined {
  const { task, framework } = tasks.values().next().value?.accepted ?? {};
  const label = labelOf(task, LOOPBACK_PORTS_LABEL);
  if (label === undefined) return undefined;
  const domain = task?.command?.environment?.variables.findLast(({ name }) => name === DNS_SEARCH_VARIABLE)?.value;
  return { id, project: JSON.stringify([ownerOfTask(task) ?? framework?.principal, domain]), ports: parseLoopbackPorts(label) ?? [] };
}
