/** The options of `mesarch service serve`. */
import { accept, refuse } from "../../core/model/checked.ts";
import { duration, integer, list } from "./declare.ts";
import { frameworkOptions, NETWORK_GROUP as group } from "./framework-options.ts";

export const servicesOptions = {
  ...frameworkOptions,
  volumeRetention: duration({ doc: "How long the volumes of a removed service are kept; 0s destroys them with it", default: "24h", min: 0 }),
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
