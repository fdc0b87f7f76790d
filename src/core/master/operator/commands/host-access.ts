/** The commands that decide which hosts may reach private ports (19.6). */
import type { HostAccessRecord } from "../../../../wire/gen/mesarch/v1/network.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import { allowedError, isSource, MAX_ALLOWED, MAX_REPORTED_HOSTS } from "../../../model/network/host-access.ts";
import { frameworkPortsError, MAX_FRAMEWORK_ENTRIES } from "../../../model/network/public-ports.ts";
import { type MasterState, wallClock } from "../../state/state.ts";
import type { Tx } from "../../step/tx.ts";
import { type CommandEntry, done, refuse } from "../command.ts";

const NO_RECORD: HostAccessRecord = { isRestricted: false, allowed: [], reported: [] };
/** A host is dropped when it has not been reported for this long, so an ingress that was down for a while is still accepted. */
const KEEP_MS = 24 * 3_600_000;
/** A repeated report is stored at most this often. */
const RENEW_MS = 6 * 3_600_000;

export const setHostAccess: CommandEntry<"setHostAccess"> = {
  fromGrpc: ({ isRestricted, allowed }) => ({ isRestricted, allowed }),
  permissions: () => [["restrictAccess"]],
  run(state, tx, { isRestricted, allowed }) {
    if (allowed.length > MAX_ALLOWED) return refuse("invalid", `at most ${MAX_ALLOWED} sources can be allowed; combine them into ranges`);
    const error = allowed.map(allowedError).find((each) => each !== undefined);
    if (error !== undefined) return refuse("invalid", error);
    const { hostAccess = NO_RECORD, network } = state.tables.meta!;
    const record = { ...hostAccess, isRestricted, allowed: [...new Set(allowed)] };
    if (isRestricted && state.tables.agents.accessList.restrictedBy(record, network?.settings?.range).omittedHosts > 0) {
      return refuse("conflict", "the cluster has too many hosts to list each one; allow the IPv4 ranges that contain them");
    }
    store(state, tx, record);
    if (!isRestricted) return done("the ports of tasks and the DNS of services accept every source");
    const sources = ["the cluster's hosts", ...record.allowed].join(", ");
    return done(`the private ports of tasks and the DNS of services accept only ${sources}`);
  },
};

/** The entry is also stored while access is not restricted, so that restricting it cuts nothing off. */
export const setPublicPorts: CommandEntry<"setPublicPorts"> = {
  fromGrpc: ({ framework, taskName, ports }) => ({ framework, taskName, ports }),
  permissions: () => [["restrictAccess"]],
  run(state, tx, { framework, taskName, ports }) {
    const error = frameworkPortsError({ framework, taskName, ports });
    if (error !== undefined) return refuse("invalid", error);
    const { hostAccess = NO_RECORD } = state.tables.meta!;
    const others = (hostAccess.publicPorts?.entries ?? []).filter((entry) => entry.framework !== framework || entry.taskName !== taskName);
    const entries = ports.length === 0 ? others : [...others, { framework, taskName, ports: [...new Set(ports)] }];
    if (entries.length > MAX_FRAMEWORK_ENTRIES) {
      return refuse(
        "conflict",
        `the list of public ports is full, with ${MAX_FRAMEWORK_ENTRIES} entries; remove one, or declare ports for a whole framework`,
      );
    }
    store(state, tx, { ...hostAccess, publicPorts: entries.length === 0 ? undefined : { entries } });
    const tasks = `the tasks ${taskName === "" ? "" : `named ${JSON.stringify(taskName)} `}of the framework ${JSON.stringify(framework)}`;
    return done(ports.length === 0 ? `the list of public ports has no entry for ${tasks}` : `${tasks} accept every source on ${ports.join(", ")}`);
  },
};

/** The hosts are also stored while access is not restricted, so that restricting it interrupts no ingress. */
export const reportClusterHosts: CommandEntry<"reportClusterHosts"> = {
  fromGrpc: ({ hosts }) => ({ hosts }),
  permissions: (_args, _tables, { principal }) => [["actForUsers", { owner: principal }]],
  run(state, tx, { hosts }, { caller }) {
    if (caller.kind !== undefined && caller.principal !== state.policy.trustedFrameworks?.get("services")) {
      return refuse("refused", "only the trusted framework services may report hosts");
    }
    if (hosts.length > MAX_REPORTED_HOSTS || hosts.some((host) => !isSource(host) || host.includes("/"))) {
      return refuse("invalid", `a report must have at most ${MAX_REPORTED_HOSTS} host names or addresses`);
    }
    const now = Math.floor(wallClock(state, tx.now));
    const { hostAccess = NO_RECORD } = state.tables.meta!;
    const times = new Map(hostAccess.reported.map(({ host, reportedMs }) => [host, reportedMs]));
    for (const host of hosts) if ((times.get(host) ?? -Infinity) <= now - RENEW_MS) times.set(host, now);
    // Instances report at different times, so the first report after a long outage must not drop the hosts of the others.
    const newestBefore = Math.max(...hostAccess.reported.map(({ reportedMs }) => reportedMs));
    const reported = Array.from(times, ([host, reportedMs]) => ({ host, reportedMs }))
      .filter(({ reportedMs }) => reportedMs > Math.min(now, newestBefore) - KEEP_MS)
      .sort((a, b) => b.reportedMs - a.reportedMs)
      .slice(0, MAX_REPORTED_HOSTS);
    store(state, tx, { ...hostAccess, reported });
    return done("the hosts are recorded");
  },
};

function store({ tables }: MasterState, tx: Tx, hostAccess: HostAccessRecord): void {
  if (sameContent(tables.meta!.hostAccess ?? NO_RECORD, hostAccess)) return;
  // The first write of a leadership changes `meta` too.
  tx.open();
  tx.put({ table: "meta", id: "", record: { ...tables.meta!, hostAccess } });
}
