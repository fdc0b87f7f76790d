/** A host with two neighbours, each on a cable of its own and with a default route through the host. All are network namespaces. */
import type { ExecutionContext } from "ava";
import type { NetworkRequest } from "../../../src/core/interfaces/networks.ts";
import type * as Probes from "../../support/hosts/port-probes.ts";
import { type Remote, RemoteModule } from "../../support/hosts/remote-module.ts";
import { untilCarrier } from "./carrier.ts";
import type * as Host from "./firewall-host.ts";
import { env, PLUGINS } from "./isolated-host.ts";

export type Machine = Remote<typeof Probes>;

export interface Neighbour {
  readonly machine: Machine;
  readonly ipv4: string;
  readonly ipv6: string;
  /** The host's addresses on this neighbour's cable. */
  readonly host: { readonly ipv4: string; readonly ipv6: string };
}

export interface Site {
  readonly host: Remote<typeof Host>;
  /** On the host's interface `eth1`. */
  readonly left: Neighbour;
  /** On the host's interface `eth2`. */
  readonly right: Neighbour;
  readonly startProcess: () => Machine;
  /** Joins the network `bridge`. */
  readonly startContainer: (ports?: NetworkRequest["ports"]) => Promise<{ readonly machine: Machine; readonly address: string }>;
}

/** An npm package has a program named `nft`, and the unpacked one needs its wrapper. */
export const PATH = env.PATH.replaceAll(/[^:]*(node_modules|\.tools\/usr\/sbin)[^:]*:/g, "");
/** A new namespace inherits the machine's setting. */
const PREPARE = 'mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var/lib; ip link set lo up; echo 0 > /proc/sys/net/ipv4/ip_forward; exec "$@"';
const NEW_MACHINE = ["env", `PATH=${PATH}`, "unshare", "--net", "--mount", "sh", "-ec", PREPARE, "sh"];
const PROBES = import.meta.resolve("../../support/hosts/port-probes.ts");

/** Returns a script that writes a table with `nft`, so that `iptables-save` cannot list it. */
export function nativeTable(table: string, family = "ip"): string {
  const name = `${family} ${table}`;
  const chain = `type filter hook input priority ${table}`;
  return `nft 'add table ${name}; add chain ${name} INPUT { ${chain}; }; add rule ${name} INPUT ct state vmap { invalid : drop }'
    ${family}tables-save | grep -q "${table}' is incompatible"`;
}

export async function firewallSite(t: ExecutionContext): Promise<Site> {
  const load = <Module>(wrapper: readonly string[], url: string): Remote<Module> => {
    const module = new RemoteModule(wrapper, url);
    t.teardown(() => module.end("SIGKILL"));
    return module.functions<Module>();
  };
  const host = load<typeof Host>(NEW_MACHINE, import.meta.resolve("./firewall-host.ts"));
  const connect = async (index: number): Promise<Neighbour> => {
    const machine = load<typeof Probes>(NEW_MACHINE, PROBES);
    const [near, far] = [1, 2].map((end) => ({ ipv4: `192.168.${index}.${end}`, ipv6: `fd00:${index}::${end}` }));
    const configure = (device: string, { ipv4, ipv6 }: Neighbour["host"]): string =>
      `ip address add ${ipv4}/24 dev ${device}; ip address add ${ipv6}/64 dev ${device} nodad; ip link set ${device} up`;
    await host.sh(`ip link add eth${index} type veth peer name eth0 netns ${await machine.pid()}; ${configure(`eth${index}`, near!)}`);
    await machine.sh(`${configure("eth0", far!)}; ip route add default via ${near!.ipv4}`);
    await untilCarrier(host, `eth${index}`);
    return { machine, ...far!, host: near! };
  };
  const [left, right] = await Promise.all([connect(1), connect(2), host.start(PLUGINS)]);
  const onHost = ["nsenter", `--target=${await host.pid()}`, "--net", "--mount"];
  let containers = 0;
  return {
    host,
    left,
    right,
    startProcess: () => load<typeof Probes>(onHost, PROBES),
    startContainer: async (ports = []) => {
      const { namespace, networks } = await host.join(`run-${++containers}`, ports);
      return { machine: load<typeof Probes>([...onHost, "nsenter", `--net=${namespace}`], PROBES), address: networks[0]!.addresses[0]! };
    },
  };
}
