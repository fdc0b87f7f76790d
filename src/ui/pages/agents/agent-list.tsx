import type { JSX } from "preact";
import { NameLink } from "../../components/cells.tsx";
import { type Filter, PagedList } from "../../components/list.tsx";
import { Meter } from "../../components/meter.tsx";
import { Card, Page } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { query } from "../../data/client.ts";
import { amountsOf } from "../../data/resources.ts";
import { useList } from "../../data/use-list.ts";
import { usePaged } from "../../data/use-paged.ts";
import { formatNumber } from "../../format.ts";
import { links } from "../../links.ts";
import { type Agent, agentName, AgentState } from "./agent-state.tsx";

const meter =
  (name: string) =>
  ({ used, total }: Agent): JSX.Element => (
    <Meter resource={name} used={amountsOf(used)[name] ?? 0} total={amountsOf(total)[name] ?? 0} />
  );

const columns: readonly Column<Agent>[] = [
  {
    header: "Agent",
    id: "hostname",
    cell: (agent) => (
      <NameLink href={links.agent(agent.id)} name={agentName(agent)} id={agent.id} showId />
    ),
  },
  { header: "State", cell: (agent) => <AgentState agent={agent} /> },
  { header: "Tasks", id: "tasks", align: "right", cell: ({ tasks }) => formatNumber(tasks) },
  { header: "CPU", id: "cpus", cell: meter("cpus") },
  { header: "Memory", id: "mem", cell: meter("mem") },
  { header: "Disk", cell: meter("disk") },
];

const stateFilter: Filter<Agent> = {
  id: "state",
  label: "State",
  options: {
    active: "Active",
    silent: "Silent",
    disconnected: "Disconnected",
    unreachable: "Unreachable",
    deactivated: "Deactivated",
    draining: "Draining",
    drained: "Drained",
    maintenance: "In maintenance",
    gone: "Gone",
  },
};

const OUT_OF_CONTACT = ["silent", "disconnected", "unreachable"];

export function AgentsPage(): JSX.Element {
  const list = useList();
  const { state } = list.filters;
  const live = usePaged(list, ["agent", "task"], async (page, signal) => {
    const { agents, next, scan } = await query(
      "listAgents",
      { query: { ...page, states: state ? [state] : [] } },
      signal,
    );
    if (state || page.sort !== "" || page.after !== undefined) return { rows: agents, next, scan };
    // The first page begins with the agents that are out of contact.
    const lost = await query("listAgents", { query: { ...page, states: OUT_OF_CONTACT } }, signal);
    const byId = new Map([...lost.agents, ...agents].map((agent) => [agent.id, agent]));
    return { rows: [...byId.values()], next, scan };
  });
  return (
    <Page title="Agents" description="The hosts that run tasks, and how much of each is allocated.">
      <Card flush>
        <PagedList
          label="agents"
          list={list}
          live={live}
          columns={columns}
          rowKey={({ id }) => id}
          filters={[stateFilter]}
          empty={
            <Empty icon="agent" title="No agents">
              Run <code>mesarch agent</code> on a host to add it.
            </Empty>
          }
        />
      </Card>
    </Page>
  );
}
