/** The options that `mesarch service serve` and `mesarch cron serve` share. */
import { checkHost } from "./addresses.ts";
import { connectionOptions } from "./client-options.ts";
import { logOptions } from "./daemon-options.ts";
import { fromHome, path, text, type Values } from "./declare.ts";
import { requireSecurityOption } from "./security-options.ts";

export const NETWORK_GROUP = "Identity and network";
const group = NETWORK_GROUP;

/** Each framework adds the port of its API as `apiPort`. */
export const frameworkOptions = {
  masters: { ...connectionOptions.masters, group },
  ip: text({
    doc: "Address to listen on; 0.0.0.0: all interfaces. Without a certificate or --no-require-security, the default is 127.0.0.1",
    default: "0.0.0.0",
    check: checkHost,
    placeholder: "address",
    group,
  }),
  advertiseHost: text({
    doc: "Host or address by which clients reach this instance; default: ip, or this host's first non-local address when ip is 0.0.0.0",
    check: checkHost,
    placeholder: "address",
    group,
  }),
  identity: path({
    doc: "File with this instance's certificate and private key, on a secured cluster; it is created from --token, and renewed",
    group,
  }),
  token: text({
    doc: "Token that this instance exchanges for its first certificate (see docs/cluster/security.md), or the path of a file that contains it",
    rewrite: fromHome,
    show: (value) => (value.startsWith("/") ? value : "…"),
    group,
  }),
  requireSecurity: { ...requireSecurityOption, group },
  telemetryNamespace: text({
    doc: "service.namespace of its telemetry, usually the cluster's id; setup and join set it in a new cluster",
    placeholder: "id",
    group,
  }),
  ...logOptions,
};

export type FrameworkConfig = Values<typeof frameworkOptions> & { readonly apiPort: number };

export function checkFramework({ masters, identity, token }: Pick<FrameworkConfig, "masters" | "identity" | "token">): string[] {
  return [
    ...(masters.length === 0 ? ["masters: at least one address is required"] : []),
    ...(token !== undefined && identity === undefined ? ["token needs identity, the file in which the certificate is kept"] : []),
  ];
}
