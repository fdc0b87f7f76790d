import type { JSX } from "preact";
import type {
  MaintenanceWindow,
  ScheduledMachine,
} from "../../../wire/gen/mesarch/v1/maintenance.ts";
import { Badge, type Tone } from "../../components/badge.tsx";
import { Incomplete, NameLink } from "../../components/cells.tsx";
import { LocalList } from "../../components/list.tsx";
import { Card, Page } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { type Json, query } from "../../data/client.ts";
import { useLive } from "../../data/use-live.ts";
import { firstPages, type LoadedRows } from "../../data/use-paged.ts";
import { formatEnum, formatTime } from "../../format.ts";
import { links } from "../../links.ts";
import {
  type AgentMaintenance,
  deadlineOf,
  durationText,
  FrameworkResponses,
  phaseOf,
  Progress,
  startOf,
  windowOf,
} from "./agent-maintenance.tsx";

type Machine = Json<ScheduledMachine & Pick<MaintenanceWindow, "unavailability">>;

const TONES = {
  scheduled: "info",
  "in progress": "warn",
  ended: "neutral",
  down: "warn",
  draining: "warn",
  drained: "info",
} as const satisfies Record<string, Tone>;
type State = keyof typeof TONES;

const machineState = ({ down, unavailability }: Partial<Machine>): State =>
  down ? "down" : phaseOf(unavailability);
const agentState = ({ drain, machine, unavailability }: AgentMaintenance): State =>
  drain === undefined || machine?.down
    ? machineState({ ...machine, unavailability })
    : drain.drained
      ? "drained"
      : "draining";
const badge = (state: State): JSX.Element => <Badge tone={TONES[state]}>{formatEnum(state)}</Badge>;

const agentColumns: readonly Column<AgentMaintenance>[] = [
  {
    header: "Agent",
    id: "host",
    sortBy: ({ hostname }) => hostname,
    cell: ({ agentId, hostname }) => (
      <NameLink href={links.agent(agentId)} name={hostname} id={agentId} />
    ),
  },
  { header: "State", id: "state", sortBy: agentState, cell: (agent) => badge(agentState(agent)) },
  { header: "Progress", cell: (agent) => <Progress agent={agent} /> },
  {
    header: "Window",
    id: "start",
    sortBy: (agent) => startOf(windowOf(agent)) ?? 0,
    cell: (agent) => <Time ms={startOf(windowOf(agent))} />,
  },
  {
    header: "Deadline for kills",
    id: "deadline",
    sortBy: (agent) => deadlineOf(agent) ?? 0,
    cell: (agent) => <Time ms={deadlineOf(agent)} />,
  },
  {
    header: "Frameworks",
    cell: ({ frameworks }) => <FrameworkResponses frameworks={frameworks} />,
  },
];

const machineColumns: readonly Column<Machine>[] = [
  {
    header: "Machine",
    id: "host",
    sortBy: ({ hostname, ip }) => hostname || ip,
    cell: ({ hostname, ip }) => [hostname, ip].filter(Boolean).join(", "),
  },
  {
    header: "State",
    id: "state",
    sortBy: machineState,
    cell: (machine) => badge(machineState(machine)),
  },
  {
    header: "Start",
    id: "start",
    sortBy: ({ unavailability }) => startOf(unavailability) ?? 0,
    cell: ({ unavailability }) => (
      <>
        <Time ms={startOf(unavailability)} />
        <small class="nowrap">{formatTime(startOf(unavailability) ?? Number.NaN)}</small>
      </>
    ),
  },
  { header: "Duration", cell: ({ unavailability }) => durationText(unavailability) },
];

async function loadMachines(signal: AbortSignal): Promise<Machine[]> {
  const { windows } = await query("getMaintenanceSchedule", {}, signal);
  return windows.flatMap(({ machines, unavailability }) =>
    machines.map((machine) => ({ ...machine, unavailability })),
  );
}

function loadAgents(signal: AbortSignal): Promise<LoadedRows<AgentMaintenance>> {
  return firstPages(async (after) => {
    const { agents, next } = await query("listAgentMaintenance", { after }, signal);
    return { rows: agents, next };
  });
}

export function MaintenancePage(): JSX.Element {
  const agents = useLive(loadAgents, [], { kinds: ["agent"] });
  const machines = useLive(loadMachines, [], { kinds: ["agent"] });
  const options = Object.fromEntries(Object.keys(TONES).map((state) => [state, formatEnum(state)]));
  return (
    <Page
      title="Maintenance"
      description="Agents that are being emptied, and machines that will be unavailable."
    >
      <Incomplete loaded={agents.data} command="mesarch maintenance status" />
      <Card title="Affected agents" flush>
        <LocalList
          label="agents"
          live={{ ...agents, data: agents.data?.rows }}
          columns={agentColumns}
          rowKey={({ agentId }) => agentId}
          searchIn={({ hostname, agentId }) => [hostname, agentId]}
          filters={[
            {
              id: "state",
              label: "State",
              options,
              matches: (agent, state) => agentState(agent) === state,
            },
          ]}
          empty={
            <Empty icon="agent" title="No agent is draining or scheduled">
              <p>
                To drain an agent, open it from the <a href={links.agents()}>list of agents</a>.
              </p>
            </Empty>
          }
        />
      </Card>
      <Card title="Schedule" flush>
        <LocalList
          label="machines"
          prefix="schedule."
          live={machines}
          columns={machineColumns}
          rowKey={({ hostname, ip }) => `${hostname} ${ip}`}
          searchIn={({ hostname, ip }) => [hostname, ip]}
          empty={
            <Empty icon="calendar" title="No maintenance is scheduled">
              Plan a window with <code>mesarch maintenance add</code>
            </Empty>
          }
        />
      </Card>
    </Page>
  );
}
