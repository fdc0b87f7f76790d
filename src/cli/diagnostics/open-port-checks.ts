/** While access is restricted, names the tasks that outsiders reach on ports that are not public, and the work that an upgrade closes (19.6). */
import { networksOf } from "../../core/agent/networks.ts";
import { isTenantUser } from "../../core/model/access/tenant-user.ts";
import { declaredPortsOf, OPEN_PORTS_ENDPOINT, type OpenPortsReport } from "../../core/model/network/public-ports.ts";
import { displayName, isServiceInstance } from "../../core/model/task-name.ts";
import type { HostAccessView, TaskView } from "../../sdk/index.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { printable } from "../../util/base/printable.ts";
import { type ClusterFacts, daemonsOf, presentAgents, readPage } from "./cluster-facts.ts";
import { failure, type Finding, skipped, someOf, warning } from "./finding.ts";

export interface AgentPorts {
  readonly name: string;
  /** "earlier": the agent runs release 0.9.0 or an earlier one. */
  readonly report: OpenPortsReport | "earlier" | Error;
}

const CHECK = "private-ports";
const PAGE = "See docs/network/private-ports.md.";
/** The reader has to act on each task, so a finding names more of them than other checks do. */
const MAX_NAMED = 50;
const MAX_TASKS = 100_000;

export async function examineOpenPorts(operator: OperatorClient, facts: ClusterFacts, view: HostAccessView): Promise<Finding[]> {
  const agents = await Promise.all(
    daemonsOf([], presentAgents(facts)).map(async (agent): Promise<AgentPorts> => {
      const read = async (): Promise<AgentPorts["report"]> => {
        const page = await readPage(operator, agent, OPEN_PORTS_ENDPOINT);
        if (page instanceof Error) return page;
        if (page.status === 404) return "earlier";
        return page.status === 200 ? (JSON.parse(page.text) as OpenPortsReport) : new Error(`HTTP status ${page.status}`);
      };
      return { name: agent.name, report: await read().catch((error: Error) => error) };
    }),
  );
  const findings = checkOpenPorts(agents);
  // A leader of such a release omits the list.
  if (view.publicPorts !== undefined && !agents.some(({ report }) => report === "earlier")) return findings;
  const tasks = await readTasks(operator, facts).catch((error: Error) => error);
  if (tasks instanceof Error) return [...findings, skipped(CHECK, `the tasks cannot be read: ${tasks.message}`, "Run this command again.")];
  const upgraded = new Set(agents.flatMap(({ name, report }) => (report === "earlier" || report instanceof Error ? [] : [name])));
  const unchecked = tasks.filter(({ agentHostname = "" }) => !upgraded.has(agentHostname));
  return [...findings, ...checkUpgradedPorts(unchecked, view)];
}

export function checkOpenPorts(agents: readonly AgentPorts[]): Finding[] {
  const reports = agents.flatMap(({ name, report }) => (report === "earlier" || report instanceof Error ? [] : [{ host: name, ...report }]));
  const failing = reports.filter(({ problem }) => problem !== undefined);
  const findings = Array.from(Map.groupBy(failing, ({ problem, acceptsOpenPorts }) => `${acceptsOpenPorts} ${problem}`).values(), (some) => {
    const [{ problem = "", acceptsOpenPorts }, hosts] = [some[0]!, someOf(some.map(({ host }) => host))];
    const message = `the agent of ${hosts} cannot close the ports of tasks on the host's network, because ${printable(problem)}`;
    return acceptsOpenPorts === true
      ? warning(CHECK, message, `It runs with --no-require-protection, so every source reaches those ports. Correct that on the host. ${PAGE}`)
      : failure(CHECK, message, `It refuses to start such tasks. Correct that on the host, or start the agent with --no-require-protection. ${PAGE}`);
  });
  const open = reports.flatMap(({ host, tasks }) =>
    tasks.map(({ name, framework, ports }) => printable(`${name} of ${framework} on ${host} (${ports.join(" ")})`)),
  );
  if (open.length > 0) {
    const remedy = `Declare a service's ports with listenPorts, and those of other frameworks with mesarch network publish. Then restart these tasks. ${PAGE}`;
    findings.push(warning(CHECK, `every source reaches ports that are not public: ${someOf(open, MAX_NAMED)}`, remedy));
  }
  const earlier = agents.filter(({ report }) => report === "earlier").map(({ name }) => name);
  if (earlier.length > 0) {
    const message = `the agent of ${someOf(earlier)} runs an earlier release, which leaves the unallocated ports of tasks open`;
    findings.push(
      warning(
        CHECK,
        message,
        `Install nftables there, and upgrade it. Without that package, root or Linux 5.15, the new agent needs --no-require-protection to start tasks. ${PAGE}`,
      ),
    );
  }
  const unread = agents.flatMap(({ name, report }) => (report instanceof Error ? [`${name} (${report.message})`] : []));
  if (unread.length > 0) findings.push(skipped(CHECK, `the open ports of ${someOf(unread)} cannot be read`, "Run this command again, as an admin."));
  return findings;
}

/** An agent of an earlier release does not report where its tasks listen, so this names every task that could be affected. */
export function checkUpgradedPorts(tasks: readonly TaskView[], view: HostAccessView): Finding[] {
  const [services, others] = [new Set<string>(), new Set<string>()];
  for (const { record, frameworkName = "" } of tasks) {
    const task = record?.info;
    if (task === undefined) continue;
    const containers = [task.container, task.executor?.container];
    if (containers.some((container) => container !== undefined && networksOf(container) !== undefined)) continue;
    // Earlier releases close the ports of these users, too.
    if (isTenantUser((task.command ?? task.executor?.command)?.user ?? "")) continue;
    if (isServiceInstance(task)) services.add(printable(displayName(task).replace(/ #\d+$/, "")));
    else if (frameworkName !== "services" && declaredPortsOf(task, frameworkName, view.publicPorts?.entries ?? []).length === 0) {
      others.add(printable(`${task.name} of ${frameworkName}`));
    }
  }
  const finding = (names: ReadonlySet<string>, effect: string, remedy: string): Finding[] =>
    names.size === 0 ? [] : [warning(CHECK, `after the upgrade, ${effect}: ${someOf([...names].sort(), MAX_NAMED)}`, `${remedy} ${PAGE}`)];
  return [
    ...finding(
      others,
      "the next launch of these tasks on the host's network accepts outsiders only on public ports",
      "If outsiders use a port that such a task was not allocated, upgrade the masters first, and run mesarch network publish FRAMEWORK PORT.",
    ),
    ...finding(
      services,
      "the next apply of these services on the host's network must say which of their unallocated ports are public",
      "They stay reachable until then. After the upgrade, mesarch service status lists such ports. Add them to listenPorts, which replaces the instances.",
    ),
  ];
}

async function readTasks(operator: OperatorClient, { isStale }: ClusterFacts): Promise<TaskView[]> {
  const tasks: TaskView[] = [];
  for await (const page of operator.searchTasks({ states: ["TASK_STAGING", "TASK_STARTING", "TASK_RUNNING"], limit: 200 }, { allowStale: isStale })) {
    if (tasks.push(...page) > MAX_TASKS) throw new Error(`the cluster has more than ${MAX_TASKS} of them`);
  }
  return tasks;
}
