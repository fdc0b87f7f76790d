/** `mesarch agent drain`: starts a drain and shows its progress. The drain itself runs in the masters. */
import type { Command } from "commander";
import { maintenanceLimits } from "../../core/model/machines.ts";
import { abortable, delay } from "../../util/async/abort.ts";
import { errorTable, MesarchError } from "../../util/base/errors.ts";
import type { AgentMaintenance } from "../../wire/gen/mesarch/v1/maintenance.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { answerOptions } from "../config/client-options.ts";
import { duration } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import { confirm } from "../confirm.ts";
import { resolveAgent } from "../find.ts";
import { type Io, stopSignal } from "../io.ts";
import { isImmovable, reportImpact, serviceImpact } from "../maintenance/service-impact.ts";
import { drainProgress, isoTime } from "../output/maintenance.ts";
import { noteDataLoss } from "../resources/data-loss.ts";

const POLL_MS = 250;
/** During a safe drain, the services that it waits for are looked up once in this many polls. */
const POLLS_PER_LOOKUP = 20;
/** With a shorter deadline, a service is not expected to replace its instances in time. */
const REPLACEMENT_MS = 15_000;

const DEFAULT_DEADLINE_MS = 120_000;

const drainOptions = {
  deadline: duration({
    doc: "How long frameworks have to move their tasks before the rest is killed; 0s kills immediately. Without --safe, that includes services; default: 2min",
    min: 0,
    max: maintenanceLimits.drainMs,
  }),
  maxGracePeriod: duration({
    doc: "Cap the grace period of the tasks that are killed; default: each task's own",
    min: 0,
    max: maintenanceLimits.drainMs,
  }),
};

interface Switches {
  readonly markGone?: boolean;
  readonly safe?: boolean;
  readonly stopImmovable?: boolean;
  readonly yes?: boolean;
  readonly wait: boolean;
  readonly cancel?: boolean;
}

export function defineDrain(parent: Command, io: Io): void {
  const command = parent.command("drain <id>").description("deactivate an agent, and move its tasks elsewhere while services keep their capacity");
  clientCommand(command, answerOptions, drainOptions)
    .option("--safe", "wait instead of taking a service below its minimum capacity; the default, unless --deadline is given")
    .option("--no-safe", "kill the instances of services at the deadline too")
    .option("--stop-immovable", "in a safe drain: stop the services that can never move, such as a single instance on a volume")
    .option("--mark-gone", "permanently remove the agent once it is drained; needs --yes")
    .option("-y, --yes", "confirm --mark-gone, and do not ask about services")
    .option("--no-wait", "return once the drain is stored, without showing its progress")
    .option("--cancel", "cancel the drain; the agent stays deactivated")
    .addHelpText(
      "after",
      "\nThe drain continues after Ctrl-C and after a failover: see `mesarch maintenance status`.\nAfterwards, `mesarch agent activate` offers the agent again.",
    )
    .action((id: string, { safe: choice, stopImmovable = false, markGone = false, yes = false, wait, cancel = false }: Switches) =>
      withClient(
        command,
        io,
        async (client, { deadline: given, maxGracePeriod }) => {
          const safe = choice ?? given === undefined;
          const deadline = given ?? DEFAULT_DEADLINE_MS;
          if (stopImmovable && !safe) throw new UsageError("--stop-immovable needs --safe");
          const { id: agentId } = await resolveAgent(client.operator, id);
          if (cancel) return client.done("cancel drain", agentId, await client.operator.cancelDrain(agentId));
          if (markGone) await noteDataLoss(client, agentId);
          if (markGone && !yes) {
            throw new MesarchError("invalid", `not confirmed: agent ${agentId} would be removed permanently, with its reservations and volumes`, {
              remedy: "Use --mark-gone only for hosts that will never come back. To confirm, add --yes.",
            });
          }
          if (safe) await checkSafeDrain(client, agentId, stopImmovable);
          else await checkDrain(client, agentId, deadline, yes);
          const options = { deadlineMs: deadline, maxGraceMs: maxGracePeriod, markGone, safe, stopImmovable };
          const started = await client.operator.drainAgent(agentId, options);
          await client.done("drain", agentId, wait ? await follow(client, agentId) : started);
        },
        drainOptions,
      ),
    );
}

async function checkDrain(client: Client, agentId: string, deadlineMs: number, isConfirmed: boolean): Promise<void> {
  const impact = await serviceImpact(client, [agentId], deadlineMs >= REPLACEMENT_MS);
  const isRisky = reportImpact(client, impact, "warning: this drain takes services below their minimum capacity (--safe waits instead):");
  if (isRisky && !isConfirmed) await confirm(client.io, "Drain the agent anyway?");
}

/** Refuses a drain that could never finish. */
async function checkSafeDrain(client: Client, agentId: string, stopImmovable: boolean): Promise<void> {
  const { services, ...rest } = await serviceImpact(client, [agentId], true);
  const immovable = services.filter(isImmovable);
  reportImpact(client, { ...rest, services: immovable }, `these services cannot leave the agent${stopImmovable ? ", and are stopped" : ""}:`);
  reportImpact(client, { services: services.filter((each) => !isImmovable(each)) }, "the drain has to wait for these services:");
  if (immovable.length === 0 || stopImmovable) return;
  throw new MesarchError("invalid", `the drain was not started, because it would have to stop ${immovable.map(({ id }) => id).join(", ")}`, {
    remedy: "To accept that outage until the agent is activated again, add --stop-immovable.",
  });
}

/** Prints each change of the progress, and returns the final message. */
async function follow(client: Client, agentId: string): Promise<string> {
  using stop = stopSignal(client.io);
  let [lastLine, lastDeadline]: [string, number | undefined] = ["", undefined];
  let awaited = "";
  for (let polls = 1; ; polls++) {
    const agent = await progressOf(client, agentId, stop.signal);
    const { drain, connection } = agent;
    if (connection === "gone") return `agent ${agentId} is ${drain?.drained === true ? "drained and " : ""}marked as gone`;
    if (drain === undefined) throw new MesarchError("conflict", `the drain of agent ${agentId} was cancelled, or the agent was activated again`);
    if (drain.drained && !drain.markGone) return `agent ${agentId} is drained`;
    if (!drain.drained && drain.killAt !== undefined && drain.deadlineMs !== lastDeadline) {
      const killed = `tasks that remain at ${isoTime(new Date(drain.deadlineMs ?? 0))} are killed`;
      const remark = drain.safe === undefined ? "--deadline 0s kills them now" : "except those of services, and of frameworks that decline";
      client.note(`draining ${agentId}: ${killed} (${remark})`);
      lastDeadline = drain.deadlineMs;
    }
    const line = drainProgress(agent);
    if (line !== lastLine && !drain.drained) client.note(line);
    lastLine = line;
    if (drain.safe !== undefined && polls % POLLS_PER_LOOKUP === 0) awaited = await abortable(reportAwaited(client, agentId, awaited), stop.signal);
    await delay(POLL_MS, stop.signal);
  }
}

/** Prints the services that hold up a safe drain, if they have changed. Returns `before` for the next call. */
async function reportAwaited(client: Client, agentId: string, before: string): Promise<string> {
  const impact = await serviceImpact(client, [agentId], false);
  const summary = impact.failure === undefined ? impact.services.map(({ message }) => message).join() : "unknown";
  if (summary !== before) reportImpact(client, impact, "still waiting for these services:");
  return summary;
}

/** Waits for a leader without a time limit, because the drain outlasts any failover. */
async function progressOf({ operator }: Client, agentId: string, signal: AbortSignal): Promise<AgentMaintenance> {
  for (;;) {
    try {
      return await operator.maintenance.agent(agentId, { signal });
    } catch (error) {
      if (!(error instanceof MesarchError) || !errorTable[error.code].retryable) throw error;
    }
    await delay(POLL_MS, signal);
  }
}
