/** `mesarch maintenance`: shows and changes the maintenance schedule, and takes machines down and up. */
import { MesarchError } from "../../util/base/errors.ts";
import { parseDuration } from "../../util/base/units.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import type { AgentMaintenance, ScheduledMachine } from "../../wire/gen/mesarch/v1/maintenance.ts";
import { Schedule } from "../../wire/gen/mesos/v1/maintenance/maintenance.ts";
import { decodeJson } from "../../wire/json/index.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { answerOptions } from "../config/client-options.ts";
import { duration, text } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import { reportImpact, serviceImpact } from "../maintenance/service-impact.ts";
import { agentMaintenance, agentMaintenanceRow, isoTime, machines, machineState } from "../output/maintenance.ts";
import { counted } from "../output/render.ts";

/** The services framework examines this many agents in one request. */
const MAX_EXPLAINED = 200;

const windowOptions = {
  start: text({
    doc: "When the window begins: now, a duration from now such as 2h, or a time such as 2030-01-31T22:00Z",
    default: "now",
    placeholder: "time",
  }),
  duration: duration({ doc: "How long the window lasts; default: without end", min: 0 }),
};

export const define: Define = (command, io) => {
  const list = command.command("list").alias("ls").description("list the machines in the maintenance schedule");
  clientCommand(list).action(() =>
    withClient(list, io, async (client) => {
      const rows = (await client.operator.maintenance.schedule()).flatMap(({ machines: ids, start, durationMs }) =>
        ids.map(({ hostname, ip, down }) => ({ hostname, ip, state: machineState(down), start: isoTime(start), durationMs })),
      );
      await client.list(machines, rows);
    }),
  );

  const status = command.command("status").description("list the agents that are scheduled, down or draining, and what still runs on them");
  clientCommand(status).action(() =>
    withClient(status, io, async (client) => {
      const rows = (await client.operator.maintenance.agents()).map(agentMaintenanceRow);
      await client.list(agentMaintenance, rows);
      if (client.config.output === "json" || client.config.output === "yaml") return;
      const waiting = rows.filter(({ drain, safe, tasks }) => drain === "draining" && safe && tasks > 0).map(({ id }) => id);
      reportImpact(client, await serviceImpact(client, waiting.slice(0, MAX_EXPLAINED), false), "the drains wait for these services:");
    }),
  );

  const add = command.command("add <hosts...>").description("schedule a maintenance window for hosts, by name or IP address; no task is killed");
  clientCommand(add, answerOptions, windowOptions).action((hosts: string[]) =>
    withClient(
      add,
      io,
      async (client, values) => {
        const start = startOf(values.start);
        const known = await scheduled(client);
        // A host that is in the schedule with both its name and its address moves to the new window.
        const ids = hosts.flatMap((host) => (named(known, host).length > 0 ? named(known, host) : [host as string | ScheduledMachine]));
        await client.done("add", hosts.join(","), await client.operator.maintenance.add({ machines: ids, start, durationMs: values.duration }));
        await warnAboutHosts(client, hosts);
      },
      windowOptions,
    ),
  );

  const set = command.command("set <file>").description("replace the whole schedule with one in Mesos' JSON format");
  clientCommand(set).action((file: string) =>
    withClient(set, io, async (client) => {
      const value = { schedule: await readSchedule(file), merge: false, remove: [] };
      const { answer } = await client.operator.call({ $case: "updateMaintenanceSchedule", value });
      await client.done("set", file, answer?.$case === "done" ? answer.value.message : "");
    }),
  );

  for (const [name, doc] of [
    ["remove", "remove hosts that are not down from the schedule"],
    ["down", "take scheduled hosts down: kill their tasks, and keep their agents out of the cluster"],
    ["up", "admit the agents of hosts that are down again, and remove the hosts from the schedule"],
  ] as const) {
    const change = clientCommand(command.command(`${name} <hosts...>`).description(doc));
    if (name === "down") change.option("-y, --yes", "confirm that tasks may be killed; not needed if none is left");
    change.action((hosts: string[], { yes = false }: { yes?: boolean }) =>
      withClient(change, io, async (client) => {
        const ids = await findMachines(client, hosts);
        if (name === "down") await checkDown(client, ids, yes);
        await client.done(name, hosts.join(","), await client.operator.maintenance[name](ids));
      }),
    );
  }
};

async function scheduled({ operator }: Client): Promise<ScheduledMachine[]> {
  return (await operator.maintenance.schedule()).flatMap((window) => window.machines);
}

function named(all: readonly ScheduledMachine[], host: string): ScheduledMachine[] {
  return all.filter(({ hostname, ip }) => host !== "" && (hostname.toLowerCase() === host.toLowerCase() || ip === host));
}

async function findMachines(client: Client, hosts: readonly string[]): Promise<ScheduledMachine[]> {
  const all = await scheduled(client);
  const missing = hosts.find((host) => named(all, host).length === 0);
  if (missing === undefined) return [...new Set(hosts.flatMap((host) => named(all, host)))];
  throw new MesarchError("not_found", `"${missing}" is not in the maintenance schedule`, {
    remedy: "See `mesarch maintenance list`. To schedule a host, use `mesarch maintenance add`.",
  });
}

async function checkDown(client: Client, ids: readonly ScheduledMachine[], isConfirmed: boolean): Promise<void> {
  // A confirmed command does not need the permission to list the agents.
  const listed = await client.operator.maintenance.agents().catch((error: Error) => (isConfirmed ? [] : Promise.reject(error)));
  const agents = listed.filter(({ machine }) => ids.some(({ hostname, ip }) => hostname === machine?.hostname && ip === machine.ip));
  const tasks = agents.reduce((sum, agent) => sum + agent.tasks, 0);
  if (tasks === 0) return;
  reportImpact(client, await serviceImpact(client, idsOf(agents), false), "warning: this takes services below their minimum capacity:");
  if (isConfirmed) return;
  throw new MesarchError("invalid", `not confirmed: ${counted(tasks, "task")} would be killed`, {
    remedy: "Move the tasks first with `mesarch agent drain`, or confirm with --yes.",
  });
}

/** A machine needs no agent yet, but a mistyped name should not go unnoticed. */
async function warnAboutHosts(client: Client, hosts: readonly string[]): Promise<void> {
  const { operator, note } = client;
  const agents = await operator.maintenance.agents();
  const matched = agents.flatMap(({ machine }) => machine ?? []);
  for (const host of hosts) if (named(matched, host).length === 0) note(`warning: "${host}" matches no agent; see \`mesarch agent list -o wide\``);
  const added = new Set(hosts.flatMap((host) => named(matched, host)));
  const impact = await serviceImpact(client, idsOf(agents.filter(({ machine }) => machine !== undefined && added.has(machine))), true);
  reportImpact(client, impact, "warning: these services need the hosts, and keep instances there during the window:");
}

function idsOf(agents: readonly AgentMaintenance[]): string[] {
  return agents.map(({ agentId }) => agentId);
}

function startOf(given: string): Date {
  const fromNowMs = given === "now" ? 0 : parseDuration(given);
  if (fromNowMs !== undefined) return new Date(Date.now() + fromNowMs);
  const time = new Date(/^\d{4}-\d\d-\d\d[T ]\d\d:\d\d/.test(given) ? given : NaN);
  if (Number.isNaN(time.getTime())) throw new UsageError(`--start: "${given}" is not a time: write now, a duration such as 2h, or 2030-01-31T22:00Z`);
  return time;
}

async function readSchedule(file: string): Promise<Schedule> {
  try {
    return decodeJson(Schedule, await readBounded(file));
  } catch (cause) {
    throw new MesarchError("invalid", `cannot read a schedule from ${file}: ${(cause as Error).message}`, { cause });
  }
}
