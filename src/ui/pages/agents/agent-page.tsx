import type { JSX } from "preact";
import type { Attribute } from "../../../wire/gen/mesos/v1/mesos.ts";
import { Notice, Tags } from "../../components/badge.tsx";
import { Capacity } from "../../components/capacity.tsx";
import { AmountList } from "../../components/cells.tsx";
import { Card, Facts, Page } from "../../components/page.tsx";
import { Loaded } from "../../components/states.tsx";
import { Table } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { ApiError } from "../../data/api-error.ts";
import { type Json, query } from "../../data/client.ts";
import { amountsOf, valueText } from "../../data/resources.ts";
import { useLive } from "../../data/use-live.ts";
import { links } from "../../links.ts";
import { AgentMaintenanceCard } from "../maintenance/agent-maintenance.tsx";
import { reservationsOf, volumesOf } from "../reservations/reserved.ts";
import { reservationColumns, volumeColumns } from "../reservations/reservations-page.tsx";
import { TaskList } from "../tasks/task-list.tsx";
import { AgentActions } from "./agent-actions.tsx";
import { type Agent, agentName, AgentState } from "./agent-state.tsx";

/** A host name stands for that host's agent, or for its last one if all are gone. */
async function findByHost(name: string, signal: AbortSignal): Promise<Agent | undefined> {
  const { agents } = await query(
    "listAgents",
    { query: { search: name, sort: "hostname" } },
    signal,
  );
  const ofHost = agents.filter((agent) => agentName(agent) === name);
  const lastIn = (state: string): Agent | undefined =>
    ofHost.findLast(({ record }) => record?.standing?.$case === state);
  return lastIn("in") ?? lastIn("unreachableAt") ?? ofHost.at(-1);
}

async function loadAgent(id: string, signal: AbortSignal): Promise<Agent> {
  const agent =
    (await query("listAgents", { query: { id } }, signal)).agents[0] ??
    (await findByHost(id, signal));
  if (agent === undefined)
    throw new ApiError(
      "not-found",
      "not_found",
      "The cluster has no agent with this id or host name.",
    );
  return agent;
}

export function AgentPage({ id }: { readonly id: string }): JSX.Element {
  const live = useLive((signal) => loadAgent(id, signal), [id], { kinds: ["agent", "task"] });
  const agent = live.data;
  return (
    <Page
      title={agent === undefined ? "Agent" : agentName(agent)}
      parent={{ title: "Agents", href: links.agents() }}
      badges={agent && <AgentState agent={agent} />}
      actions={agent && <AgentActions agent={agent} />}
    >
      <Loaded live={live}>{(loaded) => <AgentDetails agent={loaded} />}</Loaded>
    </Page>
  );
}

function attributeText(attribute: Json<Attribute>): string {
  return `${attribute.name}:${attribute.text?.value ?? attribute.scalar?.value ?? valueText(attribute)}`;
}

function AgentDetails({ agent }: { readonly agent: Agent }): JSX.Element {
  const { id, record, total, used, offered, certificateDoubt, drainState, machineState } = agent;
  const attributes = record?.info?.attributes ?? [];
  const domain = record?.info?.domain?.faultDomain;
  const ports = total.filter(({ name }) => name === "ports").map(valueText);
  const [reservations, volumes] = [reservationsOf(agent), volumesOf(agent)];
  return (
    <>
      {machineState !== "down" && record?.standing?.$case === "unreachableAt" && (
        <Notice tone="bad" title="This agent is unreachable">
          It was declared unreachable <Time ms={record.unreachableTimeMs} />. Its tasks may still be
          running. If the host is lost for good, first recover the services that have volumes on it.
          Then run <code>mesarch agent gone {id}</code>
        </Notice>
      )}
      {certificateDoubt && (
        <Notice tone="warn" title="Certificate">
          {certificateDoubt}
        </Notice>
      )}
      {(drainState ?? machineState) !== undefined && <AgentMaintenanceCard agentId={id} />}
      <div class="columns">
        <Card title="Allocated resources">
          <Capacity total={amountsOf(total)} used={amountsOf(used)} />
          <Facts
            facts={[
              ["Ports", ports.join(", ")],
              ["In offers", offered.length > 0 && <AmountList amounts={amountsOf(offered)} />],
            ]}
          />
        </Card>
        <Card title="Details">
          <Facts
            facts={[
              ["Id", <span class="mono">{id}</span>],
              ["Address", record?.address],
              [
                "Attributes",
                attributes.length > 0 && <Tags values={attributes.map(attributeText)} />,
              ],
              ["Region and zone", domain && `${domain.region?.name}, ${domain.zone?.name}`],
              ["Principal", record?.principal],
              ["Limits", record?.limits],
              ["Host lacks", record?.shortcomings],
            ]}
          />
        </Card>
      </div>
      <Card title="Tasks" flush>
        <TaskList agentId={id} />
      </Card>
      {reservations.length > 0 && (
        <Card title="Reservations" flush>
          <Table
            label="reservations"
            columns={reservationColumns}
            rows={reservations}
            rowKey={({ key }) => key}
          />
        </Card>
      )}
      {volumes.length > 0 && (
        <Card title="Volumes" flush>
          <Table label="volumes" columns={volumeColumns} rows={volumes} rowKey={({ key }) => key} />
        </Card>
      )}
    </>
  );
}
