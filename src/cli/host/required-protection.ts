/** Stops `setup` and `join` on a host that cannot enforce the protections of its cluster. */
import { MesarchError } from "../../util/base/errors.ts";
import type { HostProtection } from "../../wire/gen/mesarch/v1/identity.ts";
import type { ProtectionObstacles } from "./protection-obstacles.ts";

/** Assumed for a cluster whose settings cannot be read. */
export const DEFAULT_PROTECTION: HostProtection = { isIsolated: true, isEncrypted: false, isRestricted: true };

const PROTECTIONS = [
  {
    setting: "isRestricted",
    obstacle: "accessObstacle",
    duty: "close the ports of tasks to outsiders",
    needs: ["iptables", "nftables"],
    option: "--restrict-access off",
    otherwise: "leaves the ports of its tasks open",
  },
  {
    setting: "isIsolated",
    obstacle: "isolationObstacle",
    duty: "isolate the cluster network",
    needs: ["nftables"],
    option: "--isolate-network off",
    otherwise: "runs no containers in the cluster network",
  },
  {
    setting: "isEncrypted",
    obstacle: "encryptionObstacle",
    duty: "encrypt the cluster network",
    needs: ["wireguard-tools"],
    option: "--encrypt-network off",
    otherwise: "runs no containers in the cluster network",
  },
] as const;

/**
 * Throws `invalid` if the host cannot enforce a wanted protection. The error names all missing packages, so that one installation is enough.
 *
 * @param chosenBy `options` if this command turns the protections on, and `cluster` if they are on already.
 */
export function requireProtection(wanted: HostProtection, obstacles: ProtectionObstacles, chosenBy: "options" | "cluster"): void {
  const missing = PROTECTIONS.filter(({ setting, obstacle }) => wanted[setting] && obstacles[obstacle] !== undefined);
  if (missing.length === 0) return;

  const causes = missing.map(({ duty, obstacle }) => `  - ${duty}, because ${obstacles[obstacle]}`);
  const packages = [...new Set(missing.flatMap(({ needs }) => needs))].join(" ");
  const consequences = [...new Set(missing.map(({ otherwise }) => otherwise))].join(", and ");
  const alternative =
    chosenBy === "options"
      ? `To run the cluster without that protection, add ${missing.map(({ option }) => option).join(" ")}`
      : `To add this host as it is, add --no-require-protection: it then ${consequences}.`;
  throw new MesarchError("invalid", `this host cannot:\n${causes.join("\n")}`, {
    remedy: `Nothing was changed. Correct that, and repeat the command. The host needs these packages: apt install ${packages}\n${alternative}`,
  });
}
