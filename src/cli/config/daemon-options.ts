/** Options that master and agent share. */
import { hostname } from "node:os";
import { type Checked, accept, refuse } from "../../core/model/checked.ts";
import { domainOf } from "../../core/model/domains.ts";
import { isIp } from "../../core/model/network/host-port.ts";
import { choice, path, text } from "./declare.ts";

const logs = "Logs";

export const domainOption = text({
  doc: "Fault domain of this host, as region/zone, for example eu/rack1; agents outside the master's region are offered only to frameworks with the REGION_AWARE capability",
  rewrite: readDomain,
  compose: composeDomain,
  acceptsFile: true,
  placeholder: "region/zone",
  group: "Identity and network",
});

export const detectedAddressOption = text({
  doc: "Default of advertise-host while this host has that address; afterwards the address that leads to the masters is used",
  check: (address) => (isIp(address) ? undefined : `"${address}" is not an IP address`),
  placeholder: "address",
  group: "Identity and network",
});

export const logOptions = {
  logLevel: choice(["debug", "info", "warn", "error"], { doc: "Lowest severity that is logged", default: "info", also: { warning: "warn", err: "error" }, group: logs }),
  logFile: path({ doc: "File that log lines are appended to; default: standard error", group: logs }),
  auditLog: path({ doc: "File to which a JSON line is appended for every requested change and every denied request; default: none", group: logs }),
};

/** The name of this machine without its domain, made fit for a name. */
export function hostName(name = hostname()): string {
  const plain = name.split(".")[0]!.replace(/[^A-Za-z0-9_-]/g, "-").replace(/^[_-]+/, "");
  return plain.slice(0, 63) || "localhost";
}

/** Reads `eu/rack1`, or the JSON that Mesos takes. */
function readDomain(given: string): Checked<string> {
  const written = given.startsWith("{") ? (textOfJson(given) ?? given) : given;
  return domainOf(written) === undefined ? refuse(`"${given}" must have the form region/zone`) : accept(written);
}

function textOfJson(json: string): string | undefined {
  try {
    return composeDomain(JSON.parse(json) as object);
  } catch {
    return undefined;
  }
}

/** Of a map in a file: `region` and `zone`, or Mesos' `fault_domain` with their names. */
function composeDomain(parts: object): string | undefined {
  const { region, zone } = ("fault_domain" in parts ? parts.fault_domain : parts) as { readonly region?: unknown; readonly zone?: unknown };
  const names = [region, zone].map((part) => (typeof part === "object" && part !== null && "name" in part ? part.name : part));
  return names.every((name) => typeof name === "string") ? names.join("/") : undefined;
}
