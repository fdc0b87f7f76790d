/** The agent's default DNS settings for containers that have their own network (`--default-container-dns`). */
import { accept, type Checked, refuse } from "../checked.ts";
import { ipVersion } from "../network/ip-address.ts";
import { BRIDGE } from "../network/networks.ts";

/** The contents of a resolv.conf, with the field names of CNI and Mesos. */
export interface DnsSettings {
  readonly nameservers?: readonly string[];
  readonly domain?: string;
  readonly search?: readonly string[];
  readonly options?: readonly string[];
}

export interface DnsDefault {
  /** Without it, the entry applies to containers of both types. */
  readonly isDocker?: boolean;
  /** Without it, the entry applies to every network that no other entry names. */
  readonly network?: string;
  readonly dns: DnsSettings;
}

/** Parses IP addresses separated by commas, or the JSON of Mesos' `--default_container_dns`. */
export function parseDnsDefaults(text: string): Checked<DnsDefault[]> {
  if (!text.trimStart().startsWith("{")) {
    const dns = { nameservers: text.split(",").map((server) => server.trim()) };
    return isDnsSettings(dns) ? accept([{ dns }]) : refuse("must be IP addresses separated by commas, or JSON as in Mesos");
  }
  let sections: Record<string, unknown>;
  try {
    sections = JSON.parse(text) as Record<string, unknown>;
  } catch {
    return refuse("is not valid JSON");
  }
  const defaults: DnsDefault[] = [];
  for (const [section, entries] of Object.entries(sections)) {
    if ((section !== "mesos" && section !== "docker") || !Array.isArray(entries)) return refuse('may contain only the lists "mesos" and "docker"');
    for (const entry of entries as (Record<string, unknown> | null)[]) {
      const parsed = parseEntry(entry ?? {}, section === "docker");
      if (!parsed.ok) return refuse(`has an entry in "${section}" ${parsed.error}`);
      const { isDocker, network } = parsed.value;
      if (defaults.some((other) => other.isDocker === isDocker && other.network === network))
        return refuse(`has two entries in "${section}" for one network`);
      defaults.push(parsed.value);
    }
  }
  return accept(defaults);
}

function parseEntry({ network_mode: mode, network_name: name, dns }: Record<string, unknown>, isDocker: boolean): Checked<DnsDefault> {
  const modes: unknown[] = isDocker ? ["BRIDGE", "USER"] : ["CNI"];
  if (!modes.includes(mode)) return refuse(`whose network_mode is not ${modes.join(" or ")}`);
  if (name !== undefined && typeof name !== "string") return refuse("whose network_name is not a string");
  if (!isDnsSettings(dns))
    return refuse("whose dns is invalid: nameservers must list IP addresses, and search and options must list values without spaces");
  const network = mode === "BRIDGE" ? BRIDGE : name;
  return accept({ isDocker, ...(network !== undefined && { network }), dns });
}

function isDnsSettings(value: unknown): value is DnsSettings {
  if (typeof value !== "object" || value === null) return false;
  const { nameservers = [], domain = ".", search = [], options = [] } = value as Record<string, unknown>;
  const all = (list: unknown, isValid: (item: string) => boolean): boolean =>
    Array.isArray(list) && list.every((item) => typeof item === "string" && isValid(item));
  return all(nameservers, (server) => ipVersion(server) !== undefined) && [[domain], search, options].every((list) => all(list, isResolverToken));
}

/** Whether the text can be one entry of a line in `hosts` or `resolv.conf`. */
export function isResolverToken(text: string): boolean {
  return /^[\w.:*-]{1,253}$/.test(text);
}

export function defaultDnsFor(defaults: readonly DnsDefault[], network: string, isDocker: boolean): DnsSettings | undefined {
  const applicable = defaults.filter((entry) => (entry.isDocker ?? isDocker) === isDocker);
  // Docker's default bridge is not a network of mode USER.
  const isFallback = (entry: DnsDefault): boolean => entry.network === undefined && !(entry.isDocker === true && network === BRIDGE);
  return (applicable.find((entry) => entry.network === network) ?? applicable.find(isFallback))?.dns;
}

/** Reads a resolv.conf. */
export function parseResolver(text: string): DnsSettings {
  const lines = text.split("\n").map((line) => line.split(/[#;]/, 1)[0]!.trim().split(/\s+/));
  const values = (keyword: string): string[][] => lines.filter(([first]) => first === keyword).map((fields) => fields.slice(1));
  // The resolver uses only the last `domain` or `search` line.
  const search = lines.findLast(([first]) => first === "search" || first === "domain")?.slice(1) ?? [];
  return { nameservers: values("nameserver").flatMap((fields) => fields.slice(0, 1)), search, options: values("options").flat() };
}
