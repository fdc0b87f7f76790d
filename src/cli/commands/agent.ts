/** `mesarch agent`: runs an agent. Its subcommands: what the cluster knows of agents. */
import { existsSync } from "node:fs";
import { workPaths } from "../../agent/checkpoint/paths.ts";
import { DuplicateAgentError } from "../../agent/checkpoint/refusal-file.ts";
import { explain } from "../exit-codes.ts";
import { isManaged } from "../host/layout.ts";
import { leaveFirstPlace } from "../../agent/containers/host/first-process.ts";
import { agentOptions, checkAgent, type AgentConfig } from "../config/agent-options.ts";
import { ConfigError } from "../config/compile.ts";
import { unlikelyResources } from "../config/resources.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { findAgent, resolveAgent } from "../find.ts";
import { daemonSignals, type Io } from "../io.ts";
import { addOptions, compileOptions, showConfig } from "../options.ts";
import { refuseUnwritable } from "../daemons/written-paths.ts";
import { defineDrain } from "./agent-drain.ts";
import { agentRow, agents } from "../output/views.ts";
import { agentText, describeAgent } from "../output/agent-details.ts";
import { taskRow } from "../output/tasks.ts";
import { noteDataLoss } from "../resources/data-loss.ts";
import { agentsMatching } from "../search.ts";
import { withListenAddress } from "../daemons/listen-address.ts";
import { withExposure } from "../security/daemon-exposure.ts";

/** Loaded only to run one: the client commands start without it. */
const daemon = () => import("../daemons/run-agent.ts");

const sources = { file: true };

export const define: Define = (command, io) => {
  addOptions(command, agentOptions, sources)
    .addHelpText("after", "\nSIGTERM and SIGINT stop the agent. Its tasks keep running, and the agent finds them again when it is restarted.\nSIGHUP reopens --log-file and --audit-log, for log rotation, and reloads certificates, passwords, keys and ACLs immediately.")
    .action(async () => {
      leaveFirstPlace();
      const compiled = withExposure("agent", await compileOptions(command, agentOptions, io, checkAgent, sources));
      refuseUnlikely(compiled.values, io);
      if (showConfig(command, agentOptions, compiled, io)) return;
      const { workDir, logFile, auditLog } = compiled.values;
      await refuseUnwritable({ directories: { "work-dir": workDir }, files: { "log-file": logFile, "audit-log": auditLog } });
      using signals = daemonSignals(io);
      const { config } = command.opts<{ config?: string }>();
      await (await daemon()).runAgent(await withListenAddress(compiled), signals, config).catch((error: unknown) => {
        if (!(error instanceof DuplicateAgentError) || !isManaged("agent", config)) throw error;
        // The host's supervisor restarts the agent after any exit code but 0.
        io.stderr.write(`${explain(error, [error.message])}\n`);
      });
    });

  const list = command.command("list").alias("ls").description("list agents with their total and used resources");
  clientCommand(list).action(() =>
    withClient(list, io, async (client) => client.list(agents, (await client.operator.agents()).map(agentRow))),
  );

  const inspect = command.command("inspect <id>").description("show an agent's state, attributes, resources and tasks, by id or host name");
  clientCommand(inspect).action((id: string) =>
    withClient(inspect, io, async ({ operator, config: { output }, document, note }) => {
      const views = await agentsMatching(operator, id, {});
      const { id: agentId } = findAgent(views, id);
      const { tasks, truncated } = await operator.tasks({ agentId });
      const description = describeAgent(views.find((view) => view.id === agentId)!, tasks.map(taskRow));
      if (output === "json" || output === "yaml") await document({ kind: "Agent", ...description });
      else io.stdout.write(agentText(description, output === "wide"));
      if (truncated) note(`only the newest ${tasks.length} tasks are shown; see: mesarch task list --agent ${agentId} --limit 10000`);
    }),
  );

  for (const [name, active, doc] of [
    ["deactivate", false, "stop offering an agent's resources; its tasks keep running"],
    ["activate", true, "offer an agent's resources again"],
  ] as const) {
    const change = command.command(`${name} <id>`).description(doc);
    clientCommand(change).action((id: string) =>
      withClient(change, io, async (client) => {
        const { id: agentId } = await resolveAgent(client.operator, id);
        await client.done(name, agentId, (await client.operator.setAgentActive(agentId, active)) || `${agentId}: ${name}d`);
      }),
    );
  }

  defineDrain(command, io);

  const forget = command.command("forget-duplicates <id>").description("remove the deleted clones of a host from the list of problems");
  clientCommand(forget).action((id: string) =>
    withClient(forget, io, async (client) => {
      const { id: agentId } = await resolveAgent(client.operator, id);
      await client.done("forget-duplicates", agentId, await client.operator.forgetDuplicates(agentId));
    }),
  );

  const gone = command.command("gone <id>").description("permanently remove an agent; its tasks are reported as TASK_GONE_BY_OPERATOR");
  clientCommand(gone)
    .option("-y, --yes", "confirm; without it, the command only shows what it would do")
    .action((id: string, options: { yes?: boolean }) =>
      withClient(gone, io, async (client) => {
        const { id: agentId } = await resolveAgent(client.operator, id);
        await noteDataLoss(client, agentId);
        if (options.yes !== true) {
          throw new MesarchError("invalid", `not confirmed: agent ${agentId} would be removed permanently, with its reservations and volumes, and its tasks reported as ended`, {
            remedy: "Use this only for hosts that will never come back. To confirm, add --yes.",
          });
        }
        await client.done("gone", agentId, (await client.operator.markAgentGone(agentId)) || `${agentId} is marked as gone`);
      }),
    );
};

/** An agent that has run with such a resource keeps it: its tasks may use it. */
function refuseUnlikely({ resources, workDir }: AgentConfig, io: Io): void {
  const problems = unlikelyResources(resources);
  if (problems.length > 0 && !existsSync(workPaths(workDir).journal)) throw new ConfigError(problems);
  for (const line of problems) io.stderr.write(`warning: ${line}; accepted, because this agent has already run with it\n`);
}
