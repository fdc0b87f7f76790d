/** Parses `ports` and `expose`. */
import { ipVersion } from "../../core/model/network/ip-address.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { Keys, Report } from "./report.ts";

export interface ComposePort {
  readonly field: Field;
  readonly target: number;
  /** The size of the range that begins at `target`. */
  readonly count: number;
  /** Undefined if Docker would choose it. */
  readonly published: number | undefined;
  /** Empty for all addresses. */
  readonly hostIp: string;
  readonly protocol: string;
  /** `x-mesarch.public`: the hosts of the instances publish it themselves, instead of the ingress. Undefined if it is not set. */
  readonly isPublic?: boolean;
}

export function readPort(field: Field, report: Report): ComposePort {
  if (field.node.kind === "object") return report.object(field, readLongSyntax);
  const [addresses = "", protocol] = field.string().split("/");
  const [target = "", published, ...host] = addresses.split(":").reverse();
  return portOf(field, target, published, host.reverse().join(":"), protocol);
}

/** Whether the entry publishes this TCP port on all addresses of the host. */
export function publishes({ hostIp, protocol, count, target, published = target, isPublic }: ComposePort, port: number): boolean {
  return hostIp === "" && protocol === "tcp" && isPublic !== true && port >= published && port < published + count;
}

/** Such as `53/udp` or `7000-7010`. */
export function describePort({ target, count, protocol }: ComposePort): string {
  return `${target}${count > 1 ? `-${target + count - 1}` : ""}${protocol === "tcp" ? "" : `/${protocol}`}`;
}

function readLongSyntax(keys: Keys): ComposePort {
  keys.ignore("name", "app_protocol");
  const isPublic = keys.object("x-mesarch", (extension) => extension.flag("public"));
  if (keys.get("mode")?.oneOf(["host", "ingress"]) === "host" && !isPublic)
    keys.withoutEffect("mode", "To publish it on the hosts of the instances, add x-mesarch: { public: true } to this entry.");
  const [published, hostIp, protocol] = ["published", "host_ip", "protocol"].map((key) => keys.get(key)?.string());
  const port = portOf(keys.self, keys.require("target").string(), published, hostIp, protocol);
  if (isPublic === undefined) return port;
  if (isPublic && (port.hostIp !== "" || port.protocol === "sctp")) {
    keys.self.refuse("cannot be public", "Make it a TCP or UDP port without host_ip, or remove x-mesarch.public.");
  }
  return { ...port, isPublic };
}

function portOf(field: Field, targets: string, published: string = "", address: string = "", protocol: string = "tcp"): ComposePort {
  const refuse = (): never => field.refuse("is not a valid port", 'Write "[[IP:]PUBLISHED:]TARGET[/udp]", and check that its variables are set.');
  const inner = rangeOf(targets) ?? refuse();
  const outer = published === "" || published === "0" ? undefined : (rangeOf(published) ?? refuse());
  const hostIp = address.replace(/^\[(.*)\]$/, "$1");
  if ((hostIp !== "" && ipVersion(hostIp) === undefined) || !/^(?:tcp|udp|sctp)$/i.test(protocol)) refuse();
  if (outer !== undefined && inner.count > 1 && inner.count !== outer.count) refuse();
  return {
    field,
    target: inner.first,
    count: inner.count,
    published: outer?.first,
    hostIp: hostIp === "0.0.0.0" || hostIp === "::" ? "" : hostIp,
    protocol: protocol.toLowerCase(),
  };
}

function rangeOf(text: string): { readonly first: number; readonly count: number } | undefined {
  const [first = 0, last = first] = /^\d{1,5}(?:-\d{1,5})?$/.test(text) ? text.split("-").map(Number) : [];
  return first >= 1 && first <= last && last <= 65_535 ? { first, count: last - first + 1 } : undefined;
}
