/** The options of `mesarch service serve`. */
import { dirname, isAbsolute, join } from "node:path";
import { accept, refuse } from "../../core/model/checked.ts";
import { bytes, duration, integer, list, path } from "./declare.ts";
import { frameworkOptions, NETWORK_GROUP as group } from "./framework-options.ts";

export const servicesOptions = {
  ...frameworkOptions,
  volumeRetention: duration({ doc: "Destroy the volumes of a removed service after this time; default: they stay until they are purged", min: 0 }),
  imageDir: path({ doc: "Directory for uploaded images; default: uploaded-images beside the identity file, or else in ~/.local/state/mesarch" }),
  imageLimit: bytes({ doc: "Space that the uploaded images of one owner may take; 0 disables uploads", default: "20GiB", min: 0 }),
  usageFile: path({
    doc: "File for the usage history of services; default: usage-history beside the identity file, or else in ~/.local/state/mesarch",
  }),
  apiPort: integer({ doc: "Port of the HTTP API; 0: any free port", default: 8080, min: 0, max: 65_535, group }),
  dnsPort: integer({ doc: "UDP and TCP port of the DNS server; 0 disables it", default: 8053, min: 0, max: 65_535, group }),
  dnsDomains: list({
    doc: "Domains under which the DNS server lists the services",
    default: ["services.mesarch", "marathon.mesos"],
    rewrite: (given) =>
      /^[a-z0-9][a-z0-9.-]*$/i.test(given) ? accept(given.toLowerCase().replace(/\.$/, "")) : refuse(`"${given}" is not a domain name`),
    placeholder: "domains",
    group,
  }),
};

/** The identity is in the state directory of a host that `mesarch setup` or `join` has set up, with any release. */
export function defaultStatePath(name: string, identity: string | undefined, env: Readonly<Record<string, string | undefined>>): string | undefined {
  const { XDG_STATE_HOME: state = "", HOME: home = "" } = env;
  const ofUser = join(isAbsolute(state) ? state : join(home, ".local/state"), "mesarch");
  const parent = identity === undefined ? ofUser : dirname(identity);
  return isAbsolute(parent) || identity !== undefined ? join(parent, name) : undefined;
}
