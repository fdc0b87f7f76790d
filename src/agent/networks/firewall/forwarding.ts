/**
 * Makes the host forward packets for the built-in networks, without making it a router.
 *
 * The kernel forwards a packet if the interface on which it arrived has `forwarding` set. The global `ip_forward` only sets that for
 * all interfaces, and it is left to the admin and to programs such as Docker. The agent writes 2 to the interfaces that have 0.
 * The kernel treats that as 1, and every later agent process can see from it which interfaces must forward only for containers.
 */
import { readdir, readFile, writeFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { KeyedQueue } from "../../../util/async/keyed-queue.ts";
import { readConfigurations } from "../configurations.ts";
import { runTool } from "../tools.ts";
import type { Firewall } from "./firewall.ts";
import { FORWARDING_PREFIX, forwardingRules, OWN_DEVICES } from "./forwarding-rules.ts";

const SETTINGS = "/proc/sys/net/ipv4/conf";
const [OFF, FOR_CONTAINERS] = ["0", "2"];
const OWN_DEVICE = /^mesarch(0|1|-vx)$/;
const GUEST_PORT = /^(?:veth|tap|vnet|cali|lxc)/;
/** Other characters could change the meaning of a rule. */
const DEVICE_NAME = /^\w[\w.@-]*$/;

export class Forwarding {
  readonly #firewall: Firewall;
  readonly #configurations: string | undefined;
  readonly #queue = new KeyedQueue();
  #isActive = false;
  #bridges: { readonly among: string; readonly names: readonly string[] } = { among: "", names: [] };

  /** `configurations` is the directory of the admin's CNI networks. */
  constructor(firewall: Firewall, configurations?: string) {
    this.#firewall = firewall;
    this.#configurations = configurations;
  }

  /** Call it after a device was added or removed, and periodically. It changes nothing on a host that never had a built-in network. */
  ensure(): Promise<void> {
    return this.#queue.run("", async () => {
      const devices = await readdir(SETTINGS);
      const isNeeded = devices.some((name) => OWN_DEVICE.test(name));
      if (isNeeded) await this.#open(devices);
      else if (this.#isActive) await this.#close(devices);
      this.#isActive = isNeeded;
    });
  }

  /** Returns patterns for the interfaces on which the packets of this host's containers arrive. */
  async taskDevices(): Promise<string[]> {
    const { networks } = await readConfigurations(this.#configurations);
    const devices = [...networks.values()].flatMap(({ plugins }) =>
      plugins.flatMap(({ type, bridge = "cni0", isGateway, isDefaultGateway }) => {
        if (type === "ptp") return "veth+";
        // A bridge that is not the gateway of its containers is usually the host's own link to its LAN.
        const isRouted = type === "bridge" && (isGateway === true || isDefaultGateway === true);
        return isRouted && typeof bridge === "string" && DEVICE_NAME.test(bridge) ? bridge : [];
      }),
    );
    return [...new Set([OWN_DEVICES, ...devices])];
  }

  async #open(devices: readonly string[]): Promise<void> {
    const addressed = addressedDevices();
    // The host may have a thousand veth devices, which are ports of bridges.
    const settings = await readSettings(devices.filter((name) => isForeign(name) && (addressed.has(name) || !name.startsWith("veth"))));
    const names = [...settings].filter(([name, value]) => value === FOR_CONTAINERS || (value === OFF && addressed.has(name))).map(([name]) => name);
    const bridges = await this.#bridgesAmong(names);
    const opened = names.map((name) => ({ name, isBridge: bridges.includes(name) }));
    // The rules must exist before an interface forwards.
    await this.#firewall.set(FORWARDING_PREFIX, forwardingRules({ taskDevices: await this.taskDevices(), opened }));
    await replaceSettings([...names, ...devices.filter((name) => OWN_DEVICE.test(name))], OFF, FOR_CONTAINERS);
  }

  async #close(devices: readonly string[]): Promise<void> {
    await replaceSettings(devices, FOR_CONTAINERS, OFF);
    await this.#firewall.set(FORWARDING_PREFIX, {});
  }

  async #bridgesAmong(names: readonly string[]): Promise<readonly string[]> {
    if (this.#bridges.among !== String(names)) {
      const links = JSON.parse(await runTool("ip -json link show type bridge")) as { readonly ifname?: string }[];
      this.#bridges = { among: String(names), names: links.flatMap(({ ifname }) => ifname ?? []) };
    }
    return this.#bridges.names;
  }
}

/**
 * Replies to containers arrive on these interfaces. An address may have a label, such as `eth0:1`. An unnumbered uplink has only an
 * IPv6 address, as do the many ports of containers and virtual machines.
 */
function addressedDevices(): Set<string> {
  const labels = Object.entries(networkInterfaces()).filter(
    ([label, addresses]) => !GUEST_PORT.test(label) || addresses?.some(({ family }) => family === "IPv4"),
  );
  return new Set(labels.map(([label]) => label.split(":")[0]!));
}

function isForeign(name: string): boolean {
  return !["all", "default", "lo"].includes(name) && DEVICE_NAME.test(name) && !OWN_DEVICE.test(name);
}

/** Omits an interface that has just been removed. */
async function readSettings(names: readonly string[]): Promise<Map<string, string>> {
  const settings = new Map<string, string>();
  for (const name of names) {
    const value = await readFile(`${SETTINGS}/${name}/forwarding`, "latin1").catch(() => undefined);
    if (value !== undefined) settings.set(name, value.trim());
  }
  return settings;
}

async function replaceSettings(names: readonly string[], from: string, to: string): Promise<void> {
  for (const [name, value] of await readSettings(names)) if (value === from) await writeFile(`${SETTINGS}/${name}/forwarding`, to);
}
