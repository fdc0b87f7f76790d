/** `mesarch events`: what is there, or what changes, as it changes, across leaders. */
import { epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import { printable } from "../../util/base/printable.ts";
import type { OperatorNews } from "../../sdk/index.ts";
import { clientCommand, withClient, type Client } from "../client.ts";
import type { Define } from "../commands.ts";
import { stopSignal, writeOn } from "../io.ts";
import { jsonLine, renderDocument } from "../output/render.ts";
import { amountsText } from "../output/roles.ts";
import { agentRow, frameworkRow } from "../output/views.ts";
import { taskRow } from "../output/tasks.ts";
import { operationRow } from "../resources/views.ts";
import { type WorkloadEvent, workloadEvents } from "../workload-events.ts";

const MAX_TASKS = 100_000;

export const define: Define = (command, io) => {
  clientCommand(command)
    .option("-f, --follow", "print changes as they are committed, until Ctrl-C")
    .option("--snapshot", "with --follow: begin with the current agents, frameworks and tasks")
    .option("--workloads", "print the health of services and jobs instead")
    .addHelpText("after", "\nWithout --follow, the current agents, frameworks and tasks are printed. With -o json, each line is one JSON object.\nAfter a failover, --follow prints the current state again.")
    .action(({ follow = false, snapshot = false, workloads = false }: { follow?: boolean; snapshot?: boolean; workloads?: boolean }) =>
      withClient(command, io, async (client) => {
        using stop = stopSignal(io);
        const print = printer(client, stop.signal);
        try {
          if (workloads) for await (const event of workloadEvents(client, follow, stop.signal)) await print(event);
          else if (follow) await followChanges(client, snapshot, print, stop.signal);
          else for await (const change of present(client, stop.signal)) await print(change);
        } catch (error) {
          throw stop.signal.aborted ? stop.signal.reason : error;
        }
      }),
    );
};

type Print = (change: Change) => Promise<void>;

function printer({ config, io }: Client, signal: AbortSignal): Print {
  const { output } = config;
  return async (change) => {
    const text = output === "yaml" ? `---\n${await renderDocument(record(change), output)}` : `${output === "json" ? jsonLine(record(change)) : line(change)}\n`;
    await writeOn(io.stdout, text, signal);
  };
}

/** Everything there is, as if it had just changed. */
async function* present({ operator, note }: Client, signal: AbortSignal): AsyncGenerator<Change> {
  const { epoch = NO_EPOCH, revision } = await operator.call({ $case: "getStatus", value: {} }, { signal });
  const at = { epoch, revision };
  const [leader] = await operator.leaderHistory({ limit: 1, signal });
  if (leader !== undefined) yield { ...at, type: "leader", leader };
  for (const agent of await operator.agents({ signal })) yield { ...at, type: "agent", agent };
  for (const framework of await operator.frameworks({ signal })) yield { ...at, type: "framework", framework };
  const { tasks, truncated } = await operator.tasks({ limit: MAX_TASKS }, { signal });
  for (const task of tasks) yield { ...at, type: "task", task };
  if (truncated) note(`only the newest ${tasks.length} tasks are shown`);
}

async function followChanges({ operator, note }: Client, snapshot: boolean, print: Print, signal: AbortSignal): Promise<void> {
  // Waiting for the first leader ends with --timeout; once connected, the next one is waited for without end.
  const first = await operator.nextLeader(undefined, { signal });
  note(`following ${first.name} at ${first.address}`);
  for await (const news of operator.events({ snapshot, signal })) {
    if (news.type === "disconnected") note(`disconnected from ${news.leader.name}: ${news.reason}`);
    else if (news.type !== "connected") await print(news);
    else if (news.resumed) note(`following ${news.leader.name} at ${news.leader.address}`);
  }
}

type Change = Exclude<OperatorNews, { type: "connected" | "disconnected" }> | WorkloadEvent;

function record(news: Change): object {
  if ("health" in news) return news;
  const at = { type: news.type, epoch: epochText(news.epoch), revision: news.revision };
  if (news.type === "task") return { ...at, task: taskRow(news.task) };
  if (news.type === "agent") return { ...at, agent: agentRow(news.agent) };
  if (news.type === "framework") return { ...at, framework: frameworkRow(news.framework) };
  if (news.type === "operation") return { ...at, operation: operationRow(news.operation) };
  if (news.type === "preemption") return { ...at, preemption: news.preemption };
  if (news.type === "quota") return { ...at, quota: news.quota };
  return { ...at, leader: news.leader };
}

/** Words that somebody else chose must not break the line either. */
function line(news: Change): string {
  return printable(words(news));
}

function words(news: Change): string {
  if ("health" in news) return `${news.time}  ${news.type.padEnd(7)}  ${news.name}  ${news.health.state}: ${news.health.reason}`;
  const at = `${String(news.revision).padStart(8)}  ${news.type.padEnd(9)}  `;
  if (news.type === "task") {
    const task = taskRow(news.task);
    return `${at}${task.id}  ${task.state}  on ${task.agentId}`;
  }
  if (news.type === "agent") {
    const agent = agentRow(news.agent);
    return `${at}${agent.id}  ${[agent.silence || agent.state, ...agent.maintenance].join(", ")}  ${agent.hostname}`;
  }
  if (news.type === "framework") {
    const framework = frameworkRow(news.framework);
    return `${at}${framework.id}  ${framework.state}  ${framework.name}`;
  }
  if (news.type === "operation") {
    const operation = operationRow(news.operation);
    return `${at}${operation.uuid}  ${operation.state}  ${operation.type} ${operation.resources}  on ${operation.agentId}`;
  }
  if (news.type === "quota") return `${at}${news.quota.role}  guarantee ${amountsText(news.quota.guarantees) ?? "none"}  limit ${amountsText(news.quota.limits) ?? "none"}`;
  if (news.type === "preemption") {
    const { taskId, agentId, claimIds, claimPriority, claimantFrameworkId } = news.preemption;
    return `${at}${taskId}  on ${agentId}  for ${claimIds.join(", ")} (${claimPriority}) of framework ${claimantFrameworkId}`;
  }
  const { leader } = news;
  return `${at}${leader.master}  epoch ${epochText(leader.epoch ?? NO_EPOCH)}  ${leader.cause}`;
}
