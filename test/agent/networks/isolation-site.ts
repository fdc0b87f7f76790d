/** Two hosts of an isolated cluster network, with real bridges and tunnels. They are network namespaces, joined by a cable. */
import type { ExecutionContext } from "ava";
import type { NetworkRequest } from "../../../src/core/interfaces/networks.ts";
import { identityOf, type NetworkPolicy } from "../../../src/core/model/network/network-policy.ts";
import { type Remote, RemoteModule } from "../../support/hosts/remote-module.ts";
import { untilCarrier } from "./carrier.ts";
import { PATH } from "./firewall-site.ts";
import { PLUGINS } from "./isolated-host.ts";
import type * as Agent from "./isolation-host.ts";
import type * as Probes from "./isolation-probes.ts";

export interface Container {
  readonly runId: string;
  readonly address: string;
  /** A process in it, which serves port 80. */
  readonly process: Remote<typeof Probes>;
}

export interface ContainerOptions extends Partial<NetworkRequest> {
  readonly runId?: string;
}

export interface Host {
  readonly address: string;
  readonly agent: Remote<typeof Agent>;
  readonly restartAgent: () => Promise<void>;
  readonly startContainer: (policy: NetworkPolicy | undefined, options?: ContainerOptions) => Promise<Container>;
  readonly startProcess: (uid: number) => Promise<Remote<typeof Probes>>;
}

export const DAEMON_UID = 900;

const PREPARE = 'mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var/lib; ip link set lo up; echo 0 > /proc/sys/net/ipv4/ip_forward; exec "$@"';
const NEW_HOST = ["env", `PATH=${PATH}`, "unshare", "--net", "--mount", "sh", "-ec", PREPARE, "sh"];
const PROBES = import.meta.resolve("./isolation-probes.ts");

export function policyOf(owner: string, groups = ["/shop"], more: Partial<NetworkPolicy> = {}): NetworkPolicy {
  return { identity: identityOf(owner, groups), peers: [], ...more };
}

/** With `filtersBridges`, the frames on a bridge pass iptables, as on a host with Docker. */
export async function isolationSite(t: ExecutionContext, { isIsolated = true, filtersBridges = false } = {}): Promise<[Host, Host]> {
  const load = <Module>(wrapper: readonly string[], url: string): Remote<Module> => {
    const module = new RemoteModule(wrapper, url);
    t.teardown(() => module.end("SIGKILL"));
    return module.functions<Module>();
  };
  const agents = [1, 2].map(() => load<typeof Agent>(NEW_HOST, import.meta.resolve("./isolation-host.ts")));
  // Teardowns run in reverse order. This one ends the watchers, which outlive the agents.
  t.teardown(() => Promise.all(agents.map((agent) => agent.sh("rm -f /run/cluster-network; nft 'add table ip end; delete table ip end'"))));
  await agents[0]!.sh(`ip link add eth0 type veth peer name eth0 netns ${await agents[1]!.pid()}`);
  let runs = 0;
  const setUp = async (agent: Remote<typeof Agent>, index: number): Promise<Host> => {
    const address = `192.168.77.${index}`;
    const setting = "/proc/sys/net/bridge/bridge-nf-call-iptables";
    await agent.sh(`ip address add ${address}/24 dev eth0; ip link set eth0 up; [ ! -e ${setting} ] || echo ${Number(filtersBridges)} > ${setting}`);
    await untilCarrier(agent);
    await agent.start(index, PLUGINS, DAEMON_UID);
    await agent.apply(isIsolated);
    const onHost = ["env", `PATH=${PATH}`, "nsenter", `--target=${await agent.pid()}`, "--net", "--mount"];
    return {
      address,
      agent,
      restartAgent: () => agent.start(index, PLUGINS, DAEMON_UID),
      startContainer: async (policy, { runId = `run-${++runs}`, ...request } = {}) => {
        const { namespace, networks } = await agent.join(runId, policy, { name: "cluster", ports: [], ...request });
        const process = load<typeof Probes>([...onHost, "nsenter", `--net=${namespace}`], PROBES);
        await process.serve();
        return { runId, address: networks[0]!.addresses[0]!, process };
      },
      startProcess: async (uid) => {
        const process = load<typeof Probes>(onHost, PROBES);
        await process.becomeUser(uid);
        return process;
      },
    };
  };
  return Promise.all([setUp(agents[0]!, 1), setUp(agents[1]!, 2)]);
}
