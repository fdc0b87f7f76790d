/** Selects the proxy for a URL from the environment, by the rules that Docker and containerd follow. */
import { BlockList, isIP } from "node:net";
import { MesarchError } from "../base/errors.ts";
import { hostOf, isLoopback, parseHostPort } from "../../core/model/network/host-port.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** With these variables, a program connects directly, whichever proxy its environment names. */
export const WITHOUT_PROXY: Readonly<Record<string, string>> = { NO_PROXY: "*", no_proxy: "*" };

/** Returns undefined for a direct connection. Loopback hosts are never proxied, and SOCKS proxies are not used. Throws `invalid`. */
export function proxyFor(url: URL, environment: Environment): URL | undefined {
  const variable = (name: string): string => (environment[name] || environment[name.toUpperCase()] || "").trim();
  const name = url.protocol === "https:" ? "https_proxy" : "http_proxy";
  const [value, host] = [variable(name), hostOf(url.hostname)];
  if (value === "" || isLoopback(host)) return undefined;
  const exceptions = variable("no_proxy").toLowerCase().split(/[\s,]/);
  if (exceptions.some((exception) => matches(exception, host, portOf(url)))) return undefined;
  const proxy = URL.parse(value.includes("://") ? value : `http://${value}`);
  // The value is not quoted, because it may contain a password.
  if (proxy === null) throw new MesarchError("invalid", `the variable ${name} is not a URL`, { remedy: "Write it as http://host:port." });
  return proxy.protocol === "http:" || proxy.protocol === "https:" ? proxy : undefined;
}

export function portOf({ port, protocol }: URL): number {
  return Number(port || (protocol === "https:" ? 443 : 80));
}

/** An exception is `*`, an address range, or an address or domain with an optional port. A domain includes its subdomains. */
function matches(exception: string, host: string, port: number): boolean {
  if (exception === "*") return true;
  if (exception.includes("/")) return isInRange(host, exception);
  if ((parseHostPort(exception)?.port ?? port) !== port) return false;
  const domain = hostOf(exception.replace(/^\*?\./, ""));
  return domain !== "" && (host === domain || (isIP(host) === 0 && host.endsWith(`.${domain}`)));
}

function isInRange(host: string, range: string): boolean {
  const [network = "", prefix = ""] = range.split("/");
  const version = isIP(network);
  if (version === 0 || version !== isIP(host) || !/^\d{1,3}$/.test(prefix) || Number(prefix) > (version === 4 ? 32 : 128)) return false;
  const family = version === 4 ? "ipv4" : "ipv6";
  const addresses = new BlockList();
  addresses.addSubnet(network, Number(prefix), family);
  return addresses.check(host, family);
}
