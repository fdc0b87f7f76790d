/** The result of one check of `mesarch doctor`. */
import type { ConditionCheck } from "../../core/model/problems/conditions.ts";
import { fails, type Problem } from "../../core/model/problems/problem.ts";
import { expiryOf } from "../../master/etcd/expiry.ts";

/** The names are stable, for programs that read the findings. */
export type Check =
  | ConditionCheck
  | "config"
  | "disk-sync"
  | "limits"
  | "control-groups"
  | "connections"
  | "mtu-probing"
  | "service-names"
  | "host-resolver"
  | "certificates"
  | "etcd-members"
  | "etcd-space"
  | "etcd-sync"
  | "etcd-batches"
  | "etcd-security"
  | "etcd-upgrade"
  | "backups"
  | "masters"
  | "master-settings"
  | "distance"
  | "telemetry-namespace"
  | "network"
  | "isolation"
  | "private-ports"
  | "tenant-users"
  | "jwt-issuer"
  | "jwt-names"
  | "master-keys"
  | "clocks"
  | "versions"
  | "upgrade";

export interface Finding {
  readonly check: Check;
  /** `failure`: something does not work now. `warning`: it is a risk. `skipped`: the check could not be made. */
  readonly status: "ok" | "warning" | "failure" | "skipped";
  readonly message: string;
  /** Every finding that is not `ok` has one. On an `ok` finding it is an optional improvement. */
  readonly remedy?: string;
  /** Shell commands that carry out the remedy. */
  readonly commands?: readonly string[];
  readonly runOn?: Problem["runOn"];
  /** Set if it is an entry of the list of problems. */
  readonly problem?: Pick<Problem, "code" | "kind" | "subject">;
}

export const ok = (check: Check, message: string): Finding => ({ check, status: "ok", message });
export const warning = (check: Check, message: string, remedy: string): Finding => ({ check, status: "warning", message, remedy });
export const failure = (check: Check, message: string, remedy: string): Finding => ({ check, status: "failure", message, remedy });
export const skipped = (check: Check, message: string, remedy: string): Finding => ({ check, status: "skipped", message, remedy });

/** A host that passed with release 0.2.0 must still pass without the optional programs and settings that these checks warn about. */
const OPTIONAL_CHECKS: readonly Check[] = [
  "firewall",
  "connections",
  "service-names",
  "host-resolver",
  "mtu-probing",
  "containers",
  "network",
  "isolation",
  "private-ports",
  "tenant-users",
  "jwt-names",
  "backups",
  "etcd-upgrade",
  "master-settings",
  "distance",
];
/** Scripts use the exit code to judge a host, so one tenant's workloads must not change it. */
const WORKLOAD_CHECKS: readonly Check[] = ["services", "jobs", "upgrade"];

export function affectsExitCode({ check, status, problem }: Finding): boolean {
  if (problem !== undefined) return fails(problem, "doctor");
  if (WORKLOAD_CHECKS.includes(check)) return false;
  return status === "failure" || (status === "warning" && !OPTIONAL_CHECKS.includes(check));
}

export function orElse(problems: readonly Finding[], fine: Finding): readonly Finding[] {
  return problems.length > 0 ? problems : [fine];
}

/** Lists only the first names, so that the length of a finding does not grow with the cluster. */
export function someOf(names: readonly string[], most: number = 3): string {
  return `${names.slice(0, most).join(", ")}${names.length > most ? ` and ${names.length - most} more` : ""}`;
}

export interface Certificate {
  readonly owner: string;
  /** Milliseconds since 1970. */
  readonly from: number;
  readonly to: number;
}

export function checkCertificates(certificates: readonly Certificate[], now: number): readonly Finding[] {
  if (certificates.length === 0) return [];
  const remedy = "Renew it. If the cluster's CA issued it, the daemon's log shows why the renewal failed.";
  const problems = certificates.flatMap(({ owner, ...validity }) => {
    if (validity.from > now)
      return failure(
        "certificates",
        `the certificate of ${owner} is not valid yet`,
        "Correct the clock of this host, or of its issuer. Then repeat mesarch setup or mesarch join on its host.",
      );
    const expiry = expiryOf(validity, now);
    return expiry === undefined ? [] : (validity.to <= now ? failure : warning)("certificates", `the certificate of ${owner} ${expiry}`, remedy);
  });
  return orElse(problems, ok("certificates", `no certificate expires soon: ${someOf(certificates.map(({ owner }) => owner))}`));
}
