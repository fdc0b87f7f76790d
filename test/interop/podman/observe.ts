/** Talks to the probes on a host, through /proc/PID/root. That works in the same way for both engines, and without a network. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../support/time/eventually.ts";
import type { IsolatedHost } from "../../support/hosts/isolated-hosts.ts";
import type { Project } from "./project.ts";

export type Facts = Map<string, string>;
/** By service. */
export type Observation = Map<string, Facts>;

export interface Probe {
  readonly service: string;
  readonly pid: string;
}

export const HOST = "(host)";
const REPORT = readFileSync(join(import.meta.dirname, "report.sh"), "utf8");

/** A probe's subshells have its name too, so this takes the processes whose parent has another one. */
const LIST = `grep -hs '^[0-9]* (probe) [^Z]' /proc/[0-9]*/stat | while read -r pid _ _ parent _; do
    name=$(cat /proc/$parent/comm) && [ "$name" != probe ] || continue
    service=$(tr '\\0' '\\n' < /proc/$pid/environ | sed -n 's/^PROBE=//p')
    [ -z "$service" ] || echo $service $pid
  done 2> /dev/null`;

export async function probesOn(host: IsolatedHost): Promise<Probe[]> {
  return Array.from((await host.sh(LIST)).matchAll(/^(\S+) (\d+)$/gm), ([, service, pid]) => ({ service, pid }));
}

/** Returns the script's output. Rejects if the probe ends first. */
export async function runIn(host: IsolatedHost, { service, pid }: Probe, script: string): Promise<string> {
  host.write(`/var/tmp/request-${pid}`, `${script}\n`);
  return host.sh(`box=/proc/${pid}/root/dev/shm/probe-${service}
    await() { until [ $1 $box/$2 ]; do [ -e /proc/${pid}/root/ ] || exit 1; sleep 0.1; done; }
    await -p request; rm -f $box/answer
    timeout 60 dd status=none conv=nocreat if=/var/tmp/request-${pid} of=$box/request
    await -e answer; cat $box/answer`);
}

/** The host sends the signal, because the probe would not answer a request that ends it. */
export async function crash(host: IsolatedHost, probe: Probe, exitCode: number): Promise<void> {
  await runIn(host, probe, `echo ${exitCode} > $BOX/exit-code`);
  await host.sh(`kill -USR1 ${probe.pid}`);
}

/** Of several instances, the oldest reports. With `before`, a service also reports whether it has kept its host name. */
export function observe(host: IsolatedHost, project: Project, before?: Observation): Promise<Observation> {
  return eventually(`the reports of ${project.name} on ${host.name}`, async () => {
    const services = Map.groupBy(await probesOn(host), ({ service }) => service);
    const reports = Array.from(services, async ([service, probes]): Promise<[string, Facts]> => {
      const [probe] = probes.toSorted((a, b) => a.pid - b.pid);
      const inside = await runIn(host, probe, `${REPORT}\n${project.ask?.[service] ?? ""}`);
      const facts = factsOf(`instances: ${probes.length}\n${await sharedNamespaces(host, probe)}\n${inside}`);
      return [service, withNeutralHostName(facts, host, project, before?.get(service))];
    });
    // A second round must not begin while a request of this one is pending.
    await Promise.allSettled(reports);
    return new Map([...(await Promise.all(reports)), [HOST, await reachedFromHost(host, project)]]);
  });
}

const hostNames = new WeakMap<Facts, string>();

/** Unless the file sets a host name, each engine may choose its own. */
function withNeutralHostName(facts: Facts, host: IsolatedHost, { compose }: Project, before: Facts | undefined): Facts {
  const name = facts.get("host name")!;
  hostNames.set(facts, name);
  if (before !== undefined) facts.set("has kept its host name", hostNames.get(before) === name ? "yes" : "no");
  if (compose.includes(`hostname: ${name}`)) return facts;
  for (const [fact, value] of facts) if (value === name) facts.set(fact, name === host.name ? "that of the host" : "generated");
  return facts;
}

function sharedNamespaces(host: IsolatedHost, { pid }: Probe): Promise<string> {
  const isShared = `[ $(readlink /proc/${pid}/ns/$name) != $(readlink /proc/1/ns/$name) ] || echo $name`;
  return host.sh(`echo namespaces of the host: $(for name in cgroup ipc net pid user uts; do ${isShared}; done)`);
}

async function reachedFromHost(host: IsolatedHost, { fromHost = [] }: Project): Promise<Facts> {
  const lines = fromHost.map((address) => `echo 'reaches ${address}:' $(busybox wget -q -T 2 -O - http://${address}/ || echo no answer)`);
  return factsOf(await host.sh([`HOST=${host.address}`, ...lines].join("\n")));
}

/** A line that is no fact, such as an error, becomes a fact of its own, so that the comparison shows it. */
function factsOf(text: string): Facts {
  const lines = text.split("\n").filter(Boolean);
  return new Map(lines.map((line) => /^(.*?):(?: (.*))?$/.exec(line) ?? [line, line]).map(([, name, value = ""]) => [name, value.trim()]));
}
