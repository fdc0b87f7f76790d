/** Connects the isolation of the cluster network to the agent's runs and to the services framework. */
import type { AgentState } from "../../core/agent/state.ts";
import type { RunSpec } from "../../core/interfaces/containers.ts";
import type { Membership } from "../../core/interfaces/network-host.ts";
import type { Subjects } from "../../core/interfaces/network-subjects.ts";
import { abortable } from "../../util/async/abort.ts";
import type { TenantConnections } from "../../util/net/connect.ts";
import type { NestedOptions } from "../nested/nested-containers.ts";
import { HostIsolation } from "../networks/isolation/isolation.ts";
import { RunPolicies } from "../networks/isolation/policies.ts";
import { TenantSockets } from "../networks/isolation/tenant-sockets.ts";
import { uidOfNestedUser, uidOfRun } from "../networks/isolation/user-ids.ts";
import { subjectsIn } from "../runs/network-subjects.ts";
import type { Assembly } from "./assembly.ts";
import type { HostFirewall } from "./open-firewall.ts";

/** AWS, Compute Engine, Azure, Hetzner and OpenStack all use this address. */
const METADATA_ADDRESS = "169.254.169.254";

export interface OpenIsolation {
  readonly rules: HostIsolation;
  readonly connections: TenantConnections;
  readonly isolateNestedUser: NonNullable<NestedOptions["isolateUser"]>;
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
    monitor: firewall.monitors.nftables,
    stored,
    subjects,
    sandbox: paths.sandbox,
    usersFile: paths.networkUsers,
    metadataAddress: options.sharesCloudMetadata ? undefined : METADATA_ADDRESS,
    hostUsers: () => (options.daemonPorts?.() ?? []).flatMap(({ uid }) => uid ?? []),
    api: services,
    agentId: agent.agentId,
    clock,
    onUnreachable: (error) => log.warn("cannot follow the network policies of services; containers keep the last ones", { error }),
    onUnguarded: () =>
      log.warn(
        "the guard of the isolation is not loaded, so a reload of the firewall briefly opens the containers; check that nft --interactive works",
        {
          directory: paths.networkRules,
        },
      ),
    onRestored: () => {
      log.info("restored the rules that isolate containers");
      // The other rules are probably gone too. Their periodic repair reports a failure.
      firewall.rules.repair().catch(() => {});
    },
  });
  const connections = new TenantSockets(rules, clock);
  scope.defer(() => connections[Symbol.dispose]());
  const addUser = async (spec: RunSpec): Promise<void> => {
    const uid = await uidOfRun(spec);
    // Root counts as the host, so its start does not depend on the rules.
    if (uid !== undefined && uid !== 0) await rules.addUser(spec.runId, uid);
  };
  return {
    rules,
    connections,
    isolateUser: (spec) => (rules.isActive ? addUser(spec) : undefined),
    isolateNestedUser: async (runId, user, fetches) => {
      const uid = await uidOfNestedUser(user);
      if (uid !== undefined) await rules.addFurtherUser(runId, uid, fetches);
    },
    start: (state) => {
      recovered.resolve(subjectsIn(state));
      scope.run((signal) => rules.followPolicies(signal));
      rules.watchFirewall();
    },
  };
}
