/** Judges what the members of etcd report. */
import type { MemberReport } from "../../master/etcd/inspect.ts";
import { doubtsOf, storeCluster } from "../../master/etcd/membership.ts";
import { CERTIFICATE_ADVICE, hasRefusedCertificate, type MemberContact, outageAdvice } from "../../master/etcd/outage-advice.ts";
import { hasUnsafeDefragmentation, SAFE_DEFRAGMENTATION_VERSIONS } from "../../master/etcd/versions.ts";
import { isLoopback } from "../../core/model/network/host-port.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { ETCD_WARNING_SHARE } from "../../core/model/problems/cluster.ts";
import { counted, measuredSize } from "../output/render.ts";
import { failure, type Finding, ok, orElse, someOf, warning } from "./finding.ts";
import { FASTER_DISK, MAX_SYNC_MS } from "./host-checks.ts";
import { hostOfEndpoint } from "../../core/model/problems/cluster.ts";
import { explainsAbsence } from "../../core/model/problems/links.ts";
import type { FailedLinks } from "../../wire/gen/mesarch/v1/links.ts";

const RECOMMENDED_QUOTA = 4 * 1024 ** 3;
/** A percentile of fewer syncs means little. */
const MIN_SYNCS = 100;
/** Patch releases of etcd 3.5: the first that persists a learner's promotion, and the first from which etcd's guide upgrades to 3.6. */
const PROMOTION_FIXED_PATCH = 20;
const UPGRADABLE_PATCH = 32;
const SYNCS = "etcd_disk_wal_fsync_duration_seconds";
const REMOVE_HOST =
  "If its host is lost for good, find its name with mesarch host members, and run mesarch host remove NAME, both on another master's host.";
const CHECK_LINK = "It is running. Check its disk, its certificate, and the firewall and the MTU between this host and its host.";
const FREE_SPACE = "Run mesarch host compact-etcd on a master's host. See docs/recover/troubleshooting.md, etcd is full.";

export function checkEtcdMembers(members: readonly MemberReport[], hasClientCertificate: boolean, links?: FailedLinks): Finding[] {
  const reached = members.filter(({ status }) => status !== undefined);
  const exposed = reached.filter(({ address }) => !hasClientCertificate && !isLoopback(new URL(address).hostname));
  const remedy = "Require client certificates, as mesarch setup does: a process that reaches etcd can take over the cluster.";
  return [
    ...checkMembership(members, links),
    ...reached.flatMap(checkSpace),
    ...reached.flatMap(checkSyncs),
    ...checkBatches(reached),
    ...checkUpgradePath(reached),
    ...checkDefragmentation(reached),
    ...exposed.map(({ address }) => warning("etcd-security", `${address} accepts clients without a certificate`, remedy)),
  ];
}

function checkMembership(members: readonly MemberReport[], links: FailedLinks | undefined): readonly Finding[] {
  // Removing a member needs a quorum.
  const hasQuorum = members.some(({ status }) => status?.serves);
  const outage = hasQuorum ? undefined : outageAdvice(members.map(contactOf));
  const leader = unreachableLeader(members);
  const problems = members.flatMap(({ address, status, error = "", rawError }) => {
    if (hasRefusedCertificate({ error: rawError })) return failure("etcd-members", error, outage ?? CERTIFICATE_ADVICE);
    if (status?.serves !== true && explainsAbsence(links, "etcd", hostOfEndpoint(address))) {
      return failure("etcd-members", `${address} is behind a failed link`, "Repair that link: see docs/recover/failed-links.md.");
    }
    if (address === leader) return failure("etcd-members", `${error}, although it leads the other members`, CHECK_LINK);
    if (status === undefined)
      return failure("etcd-members", error, outage ?? `Start the member, and check etcd-endpoints and the certificates. ${REMOVE_HOST}`);
    return status.serves || status.isLearner
      ? []
      : failure("etcd-members", `${address} has no leader`, outage ?? `Start a majority of the members. ${REMOVE_HOST}`);
  });
  const cluster = storeCluster(members, undefined, false);
  const doubts = cluster === undefined || problems.length > 0 ? [] : doubtsOf(members, cluster);
  problems.push(...doubts.map((doubt) => warning("etcd-members", doubt, "See docs/reference/warnings.md, etcd.")));
  const voters = members.find((member) => member.voters !== undefined)?.voters;
  if (voters !== undefined && (voters < 3 || voters % 2 === 0)) {
    const survived = Math.floor((voters - 1) / 2);
    problems.push(
      warning("etcd-members", `etcd has ${counted(voters, "voting member")}, and survives the loss of ${survived}`, "Run three or five members."),
    );
  }
  if (voters !== undefined && voters > members.length) {
    problems.push(
      warning("etcd-members", `etcd-endpoints lists ${members.length} of ${voters} members`, "List all members, and restart this master."),
    );
  }
  const versions = new Set(members.flatMap(({ status }) => status?.version ?? []));
  if (versions.size > 1) problems.push(warning("etcd-members", `the members run ${[...versions].join(" and ")}`, "Finish the upgrade of etcd."));
  return orElse(problems, ok("etcd-members", `${counted(members.length, "member")} of version ${[...versions].join("")}`));
}

function contactOf({ address, error, rawError = error, isWaiting }: MemberReport): MemberContact {
  return { endpoint: address, error: isWaiting === true ? undefined : rawError };
}

/** If all other voters follow a leader, the one member that does not answer is that leader. */
function unreachableLeader(members: readonly MemberReport[]): string | undefined {
  const [other, ...more] = members.filter(({ status }) => status?.serves !== true || status.isLeader);
  const areAllListed = members.length >= 3 && members.every(({ voters = members.length }) => voters === members.length);
  return areAllListed && more.length === 0 && other?.status === undefined ? other?.address : undefined;
}

function checkSpace({ address, status, alarms, metrics }: MemberReport): Finding {
  if (alarms.includes("NOSPACE")) return failure("etcd-space", `${address} is full, and refuses writes`, FREE_SPACE);
  const quota = status!.quotaBytes || (metrics.get("etcd_server_quota_backend_bytes") ?? 0);
  const used = `${address} uses ${measuredSize(status!.inUseBytes)} of ${quota > 0 ? measuredSize(quota) : "an unknown quota"}`;
  if (quota > 0 && status!.inUseBytes > quota * ETCD_WARNING_SHARE) return warning("etcd-space", used, FREE_SPACE);
  if (quota > 0 && quota < RECOMMENDED_QUOTA)
    return warning("etcd-space", used, `Start etcd with --quota-backend-bytes=${RECOMMENDED_QUOTA} or more.`);
  return ok("etcd-space", used);
}

/** etcd's histogram has buckets at 8 and 16 ms, so only the syncs above the larger bound are known to be too slow. */
function checkSyncs({ address, metrics }: MemberReport): Finding[] {
  const [count = 0, fast = 0] = [metrics.get(`${SYNCS}_count`), metrics.get(`${SYNCS}_bucket{le="0.016"}`)];
  if (count < MIN_SYNCS) return [];
  const slowShare = 1 - fast / count;
  const message = `${address}: ${(slowShare * 100).toFixed(1)} % of the syncs since its start took more than 16 ms`;
  return [
    slowShare > 0.01 ? warning("etcd-sync", `${message}; 99 % should take less than ${MAX_SYNC_MS} ms`, FASTER_DISK) : ok("etcd-sync", message),
  ];
}

/** `mesarch join` promotes learners. etcd 3.6 does not start if it finds that several members are still recorded as learners. */
function checkUpgradePath(members: readonly MemberReport[]): Finding[] {
  const patch = Math.min(...members.map(({ status }) => Number(/^3\.5\.(\d+)/.exec(status!.version)?.[1] ?? Infinity)));
  if (patch >= UPGRADABLE_PATCH) return [];
  const remedy = `Before you upgrade to etcd 3.6, run 3.5.${UPGRADABLE_PATCH} or a later 3.5 on every member. See docs/upgrade/README.md, etcd.`;
  if (patch < PROMOTION_FIXED_PATCH && members.some(({ voters = 1 }) => voters > 1)) {
    return [warning("etcd-upgrade", `etcd 3.5.${patch} does not persist that joined members vote, so they may not start on 3.6`, remedy)];
  }
  return [{ ...ok("etcd-upgrade", `etcd 3.5.${patch} works, but should not be upgraded directly to 3.6`), remedy }];
}

/** Only a hint, because the masters avoid the risk, and distributions ship these releases. A single member never receives a snapshot. */
function checkDefragmentation(members: readonly MemberReport[]): Finding[] {
  const unsafe = members.find(({ status, voters = 1 }) => voters > 1 && hasUnsafeDefragmentation(status!.version));
  if (unsafe === undefined) return [];
  const message = `etcd ${unsafe.status!.version} can corrupt a member that is defragmented during heavy writes`;
  const remedy = `Run mesarch host compact-etcd on a master's host only while the cluster is quiet, or upgrade etcd to one of ${SAFE_DEFRAGMENTATION_VERSIONS} or later.`;
  return [{ ...ok("etcd-upgrade", message), remedy }];
}

/** etcd's default limit works, so this is only a hint and does not change the exit code. */
function checkBatches(members: readonly MemberReport[]): Finding[] {
  const limited = members.filter(({ acceptsLargeBatches }) => acceptsLargeBatches === false).map(({ address }) => address);
  if (limited.length === 0) return [];
  const remedy = `To save processor time under heavy load, start etcd with --max-txn-ops=${limits.etcdTransactionOps}.`;
  return [{ ...ok("etcd-batches", `--max-txn-ops is too low for large batches on ${someOf(limited)}`), remedy }];
}
