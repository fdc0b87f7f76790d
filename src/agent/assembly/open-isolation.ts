/** Connects the isolation of the cluster network to the agent's runs and to the services framework. */
import type { AgentState } from "../../core/agent/state.ts";
import type { RunSpec } from "../../core/interfaces/containers.ts";
import type { Membership } from "../../core/interfaces/network-host.ts";
import type { Subjects } from "../../core/interfaces/network-subjects.ts";
import { splitUser } from "../../core/model/run-user.ts";
import { abortable } from "../../util/async/abort.ts";
import { findRunAccount } from "../containers/host/account.ts";
import { HostIsolation } from "../networks/isolation/isolation.ts";
import { RunPolicies } from "../networks/isolation/policies.ts";
import { subjectsIn } from "../runs/network-subjects.ts";
import type { Assembly } from "./assembly.ts";
import type { HostFirewall } from "./open-firewall.ts";

export interface OpenIsolation {
  readonly rules: HostIsolation;
  /** Resolves when the run's user has the identity of its owner. Returns undefined if there is nothing to wait for. */
  readonly isolateUser: (spec: RunSpec) => Promise<void> | undefined;
  /** Call it once the agent has recovered. */
  readonly start: (state: Readonly<AgentState>) => void;
}

export async function openIsolation(assembly: Assembly, firewall: HostFirewall, stored: Membership | undefined): Promise<OpenIsolation> {
  const { options, paths, scope, clock, log, agent, services } = assembly;
  const recovered = Promise.withResolvers<Subjects>();
  const subjects = abortable(recovered.promise, scope.signal);
  // An agent that fails to start may never wait for it.
  subjects.catch(() => {});
  const rules = new HostIsolation({
    directory: paths.networks,
    policies: await RunPolicies.open(paths.networkPolicies),
    watcher: { directory: paths.networkRules, membership: paths.clusterNetwork },
    stored,
    subjects,
    sandbox: paths.sandbox,
    hostUsers: () => (options.daemonPorts?.() ?? []).flatMap(({ uid }) => uid ?? []),
    api: services,
    agentId: agent.agentId,
    clock,
    onUnreachable: (error) => log.warn("cannot follow the network policies of services; containers keep the last ones", { error }),
    onRestored: () => {
      log.info("restored the rules that isolate containers");
      // The other rules are probably gone too. Their periodic repair reports a failure.
      firewall.rules.repair().catch(() => {});
    },
  });
  const addUser = async ({ runId, user = "", grant }: RunSpec): Promise<void> => {
    const { name } = splitUser(user);
    // A user that the host lacks either fails the start, or is one of the image.
    const account = await findRunAccount({ user: name || undefined, grant }, true).catch(() => undefined);
    const uid = account?.uid ?? (/^\d{1,9}$/.test(name) ? Number(name) : undefined);
    if (uid !== undefined) await rules.addUser(runId, uid);
  };
  return {
    rules,
    isolateUser: (spec) => (rules.isActive ? addUser(spec) : undefined),
    start: (state) => {
      recovered.resolve(subjectsIn(state));
      scope.run((signal) => rules.followPolicies(signal));
      scope.run((signal) => rules.watchFirewall(signal));
    },
  };
}
