/** Decides which clients the DNS server answers (19.6). */
import { BlockList, isIP, SocketAddress } from "node:net";
import { networkInterfaces } from "node:os";
import { parseIpRange } from "../../../../../core/model/network/host-access.ts";

/** A bridge gets its address when the first container starts. */
const RESCAN_MS = 1_000;

/** Single addresses are in a set, because a `BlockList` examines every rule. */
class AddressSet {
  readonly #addresses = new Set<string>();
  readonly #ranges = new BlockList();

  constructor(sources: readonly string[]) {
    for (const { version, address, prefixLength } of sources.flatMap((source) => parseIpRange(source) ?? [])) {
      if (version === 4 && prefixLength === 32) this.#addresses.add(address);
      else if (prefixLength === 128) this.#addresses.add(new SocketAddress({ address, family: "ipv6" }).address);
      else this.#ranges.addSubnet(address, prefixLength, `ipv${version}`);
    }
  }

  has(address: string): boolean {
    return this.#addresses.has(address) || this.#ranges.check(address, isIP(address) === 6 ? "ipv6" : "ipv4");
  }
}

/** Loopback, this host's addresses, and the subnets of the agent's bridges. */
function localSources(): string[] {
  const own = Object.entries(networkInterfaces()).flatMap(([device, addresses = []]) =>
    addresses.map(({ address, cidr }) => (device.startsWith("mesarch") && cidr !== null ? cidr : address)),
  );
  return ["127.0.0.0/8", ...own];
}

/** Until the setting is known, only local clients are allowed. */
export class AllowedClients {
  readonly #readLocal: () => readonly string[];
  #remote: AddressSet | "all" = new AddressSet([]);
  #local = new AddressSet([]);
  #scannedAt: number = -Infinity;

  constructor(readLocal: () => readonly string[] = localSources) {
    this.#readLocal = readLocal;
  }

  /** `sources` are addresses and ranges. */
  set(sources: readonly string[] | "all"): void {
    this.#remote = sources === "all" ? sources : new AddressSet(sources);
  }

  allows(client: string): boolean {
    if (this.#remote === "all") return true;
    // A socket for both families reports an IPv4 client as ::ffff:10.0.0.1.
    const address = client.replace(/^::ffff:(?=\d+\.)/, "");
    if (this.#remote.has(address)) return true;
    if (performance.now() >= this.#scannedAt + RESCAN_MS) {
      this.#scannedAt = performance.now();
      this.#local = new AddressSet(this.#readLocal());
    }
    return this.#local.has(address);
  }
}
