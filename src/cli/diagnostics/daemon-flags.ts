/** Reads the options of the masters, and of the agents on their hosts. */
import { parseHostPort } from "../../core/model/network/host-port.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { mesosAgentFlags, type MesosFlag, mesosFlags } from "../config/mesos-flags.ts";
import { type ClusterFacts, type Daemon, daemonsOf, readPage } from "./cluster-facts.ts";
import type { LocalDaemons } from "./local-daemons.ts";
import type { DaemonFlags } from "./tenant-checks.ts";

/** Asks the running daemons. If none of a kind responds, it uses this host's configuration file instead. */
export async function readDaemonFlags(operator: OperatorClient, cluster: ClusterFacts | undefined, local: LocalDaemons): Promise<DaemonFlags[]> {
  const { masters = [], agents = [] } = cluster ?? {};
  const hosts = new Set(masters.map(({ address }) => parseHostPort(address)?.host));
  const onMasterHosts = agents.filter(({ record }) => hosts.has(parseHostPort(record?.address ?? "")?.host));
  const running = (await Promise.all(daemonsOf(masters, onMasterHosts).map((daemon) => requestFlags(operator, daemon)))).flat();
  return [...running, ...configuredFlags(local).filter(({ kind }) => !running.some((each) => each.kind === kind))];
}

export async function requestFlags(operator: OperatorClient, daemon: Daemon): Promise<DaemonFlags[]> {
  const page = await readPage(operator, daemon, "/flags");
  if (page instanceof Error || page.status !== 200) return [];
  try {
    return [{ ...daemon, flags: { ...(JSON.parse(page.text) as Pick<DaemonFlags, "flags">).flags } }];
  } catch {
    return [];
  }
}

function configuredFlags({ master, agent }: LocalDaemons): DaemonFlags[] {
  if (master === undefined) return [];
  const daemon = (kind: Daemon["kind"], flags: readonly MesosFlag[]): DaemonFlags => ({
    kind,
    name: master.name,
    flags: Object.fromEntries(flags.map(({ name, value }) => [name, value])),
  });
  return [daemon("master", mesosFlags(master)), ...(agent === undefined ? [] : [daemon("agent", mesosAgentFlags(agent))])];
}
