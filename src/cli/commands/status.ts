/** `mesarch status`: the cluster on one screen. */
import { existsSync } from "node:fs";
import { errorChain, type MesarchError } from "../../util/base/errors.ts";
import { epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import { printable } from "../../util/base/printable.ts";
import { clusterProblems } from "../../core/model/problems/cluster.ts";
import { listProblems } from "../../core/model/problems/list.ts";
import { fails } from "../../core/model/problems/problem.ts";
import { clientOptions } from "../config/client-options.ts";
import type { Status } from "../../sdk/index.ts";
import { clientCommand, withClient, type Client } from "../client.ts";
import { colors, type Colors } from "../output/color.ts";
import type { Define } from "../commands.ts";
import type { Io } from "../io.ts";
import { Exit, exitCodeOf, explain } from "../exit-codes.ts";
import { describeProtection } from "../network/switches.ts";
import { describeBackups } from "../output/backups.ts";
import { problemLines } from "../output/problems.ts";
import { age, measuredSize } from "../output/render.ts";
import { frameworkWarnings, needsAttention, readWorkloads, withOutput, workloadLines, type Workloads } from "../workload-health.ts";

/** How long any master is asked for what it knows, when none leads. */
const LAST_KNOWN_MS = 5_000;

export const define: Define = (command, io) => {
  clientCommand(command, clientOptions)
    .option("--stale", "let any master answer, possibly with stale data")
    .option("--workloads", "also exit with 5 if a service or job is unhealthy, its health is unknown, or a volume has a warning")
    .addHelpText("after", "\nThe exit code is 5 when the cluster has warnings, and 2 when it has no leader. Without a leader, the answer of each\nmaster is shown and, if a master can be reached, the last known state. With --stale, no leader is one of the warnings.")
    .action((options: { stale?: boolean; workloads?: boolean }) =>
      withClient(command, io, async (client) => {
        const { stale = false } = options;
        const status = await client.operator.status({ allowStale: stale }).catch((error: unknown) => {
          if (stale || !OUTAGE.has(exitCodeOf(error))) throw error;
          return lastKnown(client, io, error);
        });
        const workloads = status.leader === "" ? {} : await readWorkloads(client);
        await show(status, client, io, workloads);
        if (options.workloads === true && needsAttention(workloads)) throw new Exit(5);
        if (status.leader === "" || listProblems(status, workloads).problems.some((problem) => fails(problem, "status"))) throw new Exit(5);
      }),
    );
};

/** Exit codes for errors that say: nobody leads, or no answer came. */
const OUTAGE: ReadonlySet<number> = new Set([2, 124]);

/** Tells why nobody answers for the cluster, and what one of the masters knew last. */
async function lastKnown(client: Client, io: Io, why: unknown): Promise<never> {
  client.note(explain(why, errorChain(why)));
  client.note("asking each master for its last known state");
  // A master that has answered reports the state of etcd itself. After a boot, it answers only once etcd has a quorum.
  const outage = client.hasDefaultMasters === true ? etcdOutage(io).catch(() => undefined) : undefined;
  const status = await client.operator.status({ allowStale: true, timeoutMs: LAST_KNOWN_MS }).catch(() => undefined);
  const cause = status === undefined ? await outage : undefined;
  if (cause !== undefined) client.note(`${cause.message}\n${cause.remedy ?? ""}`);
  if (status !== undefined) await show({ ...status, leader: "", leaderAddress: "" }, client, io);
  throw new Exit(2);
}

async function etcdOutage(io: Io): Promise<MesarchError | undefined> {
  const paths = (await import("../host/layout.ts")).hostPaths(io.env["MESARCH_ROOT"] ?? "/");
  return existsSync(paths.etcdCa) ? (await import("../host/own-etcd-outage.ts")).ownEtcdOutage(paths) : undefined;
}

function warningsOf(status: Status, workloads: Workloads): string[] {
  return [...status.warnings, ...frameworkWarnings(workloads)];
}

async function show(status: Status, client: Client, io: Io, workloads: Workloads = {}): Promise<void> {
  const { output, color } = client.config;
  const { problems } = listProblems(status, workloads);
  if (output === "json" || output === "yaml") await client.document({ kind: "Status", status: { ...status, warnings: warningsOf(status, workloads) }, workloads, problems });
  // As bytes: text would lose its colours.
  else io.stdout.write(Buffer.from(screen(status, colors(color, io), await withOutput(client, workloads))));
}

/** A mixed cluster is normal during an upgrade, so it is not a warning. */
function versionLines(versions: Status["versions"]): [string, string][] {
  if (versions === undefined) return [];
  const { masters, agents } = versions;
  const distinct = [...new Set([...Object.keys(masters), ...Object.keys(agents)])];
  const name = (version: string): string => printable(version) || "unknown";
  if (distinct.length === 1) return [["Version", name(distinct[0]!)]];
  const counts = Object.entries({ masters, agents })
    .map(([kind, byVersion]) => [kind, Object.keys(byVersion).sort().map((version) => `${name(version)} (${byVersion[version]})`).join(", ")])
    .filter(([, list]) => list !== "");
  return [["Version", `mixed: ${counts.map((pair) => pair.join(" ")).join("; ")}`]];
}

/** For people. */
export function screen(status: Status, pc: Colors, workloads: Workloads = {}): string {
  const leader =
    status.leader === ""
      ? pc.red("none")
      : `${pc.green(printable(status.leader))} at ${printable(status.leaderAddress)}, epoch ${epochText(status.epoch ?? NO_EPOCH)}, for ${age(status.ledForMs)}`;
  const tasks = Object.entries(status.tasks)
    .filter(([, count]) => count > 0)
    .map(([state, count]) => `${count} ${state.replace(/^TASK_/, "").toLowerCase()}`);
  const used = status.storeQuotaBytes > 0 ? ` of ${measuredSize(status.storeQuotaBytes)}` : ", quota unknown";
  const lines: [string, string][] = [
    ["Cluster", printable(status.clusterId)],
    ["Leader", leader],
    ["Masters", `${status.masters}`],
    ["Agents", agentsText(status)],
    ...versionLines(status.versions),
    ["Frameworks", `${status.frameworksActive} active, ${status.frameworksKnown} known`],
    ["Tasks", tasks.length === 0 ? "none" : printable(tasks.join(", "))],
    ["Store", status.storeUsedBytes === 0 ? "size unknown" : `${measuredSize(status.storeUsedBytes)}${used}`],
    ...networkLines(status.network?.settings),
    ...backupLines(status.backups),
    ...(status.uiUrl === undefined ? [] : [["Web UI", printable(status.uiUrl)] satisfies [string, string]]),
    ...(status.open === undefined ? [] : [["Security", pc.yellow(printable(status.open))] satisfies [string, string]]),
    ...(status.jwtWarning === undefined ? [] : [["Security", pc.yellow(`warning: ${printable(status.jwtWarning)}`)] satisfies [string, string]]),
    ...clusterProblems(status).flatMap((problem) => problemLines(problem, pc)),
    ...workloadLines(workloads, pc),
  ];
  return lines.map(([name, value]) => `${pc.bold(name.padEnd(11))} ${value}\n`).join("");
}

function agentsText({ agentsIn, agentsConnected, agentsConfirmed, agentsUnreachable, agentsDeactivated = 0, agentsDown = 0 }: Status): string {
  return [
    `${agentsIn} registered, ${agentsConnected} connected, ${agentsConfirmed} confirmed, ${agentsUnreachable - agentsDown} unreachable`,
    ...(agentsDeactivated > 0 ? [`${agentsDeactivated} deactivated`] : []),
    ...(agentsDown > 0 ? [`${agentsDown} down for maintenance`] : []),
  ].join(", ");
}

function networkLines(settings: NonNullable<Status["network"]>["settings"]): [string, string][] {
  return settings === undefined ? [] : [["Network", `${printable(settings.range)}, ${describeProtection(settings)}`]];
}

function backupLines(backups: Status["backups"]): [string, string][] {
  return backups === undefined ? [] : [["Backups", `of etcd: ${printable(describeBackups(backups.masters, Date.now()))}`]];
}
