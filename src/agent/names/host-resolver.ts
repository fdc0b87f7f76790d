/** Makes the host's own resolver use the forwarder, but only in ways that leave other names working when the forwarder is not running. */
import { lookup } from "node:dns/promises";
import { lstat, open, readFile, stat } from "node:fs/promises";
import { parseResolver } from "../../core/model/containers/container-dns.ts";
import { isLoopback } from "../../core/model/network/host-port.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { ForwarderAddresses } from "./addresses.ts";
import { runTool } from "./container-path.ts";
import { hostServers, MAX_NAME_SERVERS } from "./upstreams.ts";

const RESOLV_CONF = "/etc/resolv.conf";
const RESOLVED_STUB = "127.0.0.53";
/** systemd-resolved can route a domain to a server only by a link. A global server would get all queries, and make a loop. */
const LINK = "mesarch-dns";

export type HostResolverPlan =
  | { readonly kind: "resolved" }
  | { readonly kind: "file"; readonly text: string }
  | { readonly kind: "manual"; readonly reason: string };

export function readResolvConf(): Promise<string> {
  return readFile(RESOLV_CONF, "utf8").catch(() => "");
}

export async function resolvConfChangedAt(): Promise<number | undefined> {
  return (await stat(RESOLV_CONF).catch(() => undefined))?.ctimeMs;
}

/** Uses the C library, as programs do. The name of an address exists even if there is no service. */
export function hostResolves(domain: string): Promise<boolean> {
  return lookup(`192-0-2-1.addr.${domain}.`, 4).then(
    ({ address }) => address === "192.0.2.1",
    () => false,
  );
}

function ownLines(address: string): string {
  return `# The mesarch agent adds the next line for the names of services.\nnameserver ${address}\n`;
}

/** If nothing listens at the first address of a resolv.conf, the C library immediately goes on to the next. */
export function planHostResolver(text: string, isLink: boolean, address: string): HostResolverPlan {
  const { nameservers = [], options = [] } = parseResolver(text);
  if (nameservers[0] === address) return { kind: "file", text };
  if (nameservers[0] === RESOLVED_STUB) return { kind: "resolved" };
  const rest = text.replace(ownLines(address), "");
  const manual = (reason: string): HostResolverPlan => ({ kind: "manual", reason });
  // A local cache may take its own servers from this file.
  if (hostServers(rest).some(isLoopback)) return manual("it leads to a local name server");
  if (isLink || /generated|do not edit/i.test(text)) return manual("another program maintains it");
  const others = parseResolver(rest).nameservers!;
  if (others.some(isLoopback)) return manual("it lists the forwarder of another agent");
  if (others.length >= MAX_NAME_SERVERS) return manual("it has no room for another server");
  const option = options.find((each) => each === "rotate" || each === "trust-ad");
  return option === undefined ? { kind: "file", text: ownLines(address) + rest } : manual(`it has the option ${option}`);
}

export function manualRemedy(address: string, domains: readonly string[]): string {
  const dnsmasq = `server=/${domains.join("/")}/${address}`;
  return `Make ${address} the host's first name server. If the host has a DNS cache, forward only the domains to it: ${dnsmasq} in dnsmasq.`;
}

/** Idempotent. Rejects with `refused` if an operator has to do it. */
export async function attachHostResolver(addresses: ForwarderAddresses, domains: readonly string[], signal: AbortSignal): Promise<void> {
  const text = await readResolvConf();
  const isLink = (await lstat(RESOLV_CONF).catch(() => undefined))?.isSymbolicLink() === true;
  const plan = planHostResolver(text, isLink, addresses.loopback);
  if (plan.kind === "resolved") return attachResolved(addresses, domains, signal);
  if (plan.kind === "manual") {
    throw new MesarchError("refused", `${RESOLV_CONF} was not changed, because ${plan.reason}`, {
      remedy: manualRemedy(addresses.loopback, domains),
    });
  }
  if (plan.text !== text) await overwrite(plan.text);
}

export async function detachHostResolver({ loopback, linkLocal }: ForwarderAddresses, signal: AbortSignal): Promise<void> {
  const text = await readResolvConf();
  if (text.includes(ownLines(loopback))) await overwrite(text.replace(ownLines(loopback), ""));
  const link = await runTool(signal, "ip", "-oneline", "address", "show", "dev", LINK).catch(() => "");
  if (link.includes(` ${linkLocal}/`)) await runTool(signal, "ip", "link", "delete", LINK);
}

/** systemd-resolved ignores a link without a global address. The link gets its server last, so that it never receives other names. */
async function attachResolved({ loopback, linkLocal }: ForwarderAddresses, domains: readonly string[], signal: AbortSignal): Promise<void> {
  const script = `
    server=$1 address=$2; shift 2
    ip link show ${LINK} || ip link add ${LINK} type dummy || ip link add ${LINK} type bridge
    ip address replace "$address/32" dev ${LINK} scope global
    ip link set ${LINK} up
    resolvectl default-route ${LINK} no
    resolvectl dnssec ${LINK} no
    resolvectl dnsovertls ${LINK} no
    resolvectl llmnr ${LINK} no
    resolvectl domain ${LINK} "$@"
    resolvectl dns ${LINK} "$server"`;
  await runTool(signal, "sh", "-ec", script, "sh", loopback, linkLocal, ...domains.map((domain) => `~${domain}`));
}

/** Writes in place, because a rename would detach the mounts that containers have on this file. The file is never empty. */
async function overwrite(text: string): Promise<void> {
  await using file = await open(RESOLV_CONF, "r+");
  const { size } = await file.stat();
  const length = Buffer.byteLength(text);
  await file.write(text + "\n".repeat(Math.max(0, size - length)), 0);
  await file.truncate(length);
  await file.sync();
}
