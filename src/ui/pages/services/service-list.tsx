import type { JSX } from "preact";
import type { ServiceSummary } from "../../../frameworks/services/api/pages.ts";
import { NameLink } from "../../components/cells.tsx";
import { FrameworkState } from "../../components/framework-state.tsx";
import { HealthCell, healthFilter } from "../../components/health.tsx";
import { PagedList } from "../../components/list.tsx";
import { Card, Page } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { readFrameworkList } from "../../data/framework-api.ts";
import { useList } from "../../data/use-list.ts";
import { useLive } from "../../data/use-live.ts";
import { formatAmount, formatCount, formatNumber, NONE } from "../../format.ts";
import { links } from "../../links.ts";
import { RouteLink } from "./service-routes.tsx";

const COLUMNS: readonly Column<ServiceSummary>[] = [
  {
    id: "id",
    header: "Service",
    cell: ({ id, url }) => (
      <>
        <NameLink href={links.service(id)} name={id} id={id} />
        {url !== undefined && (
          <small class="truncate route-link">
            <RouteLink url={url} />
          </small>
        )}
      </>
    ),
  },
  { id: "health", header: "Health", cell: (service) => <HealthCell {...service} /> },
  {
    id: "instances",
    header: "Ready",
    align: "right",
    cell: ({ counts, instances, autoscale }) => (
      <>
        {formatNumber(counts.ready)} of {formatNumber(instances)}
        {autoscale && <small>{`autoscaled, ${autoscale.min} to ${autoscale.max}`}</small>}
        {counts.unhealthy > 0 && <small>{formatNumber(counts.unhealthy)} unhealthy</small>}
      </>
    ),
  },
  {
    id: "restarts",
    header: "Restarts",
    align: "right",
    cell: ({ restarts }) => formatNumber(restarts ?? 0),
  },
  {
    header: "Resources",
    align: "right",
    cell: ({ cpus, mem, instances }) => (
      <>
        {formatAmount("mem", mem * instances)}
        <small>{formatCount(cpus * instances, "CPU")}</small>
      </>
    ),
  },
  { header: "Owner", cell: ({ owner }) => <span class="truncate">{owner || NONE}</span> },
  { id: "version", header: "Changed", cell: ({ version }) => <Time ms={Date.parse(version)} /> },
];

export function ServicesPage(): JSX.Element {
  const list = useList();
  const loaded = useLive(
    (signal) => readFrameworkList<ServiceSummary>("services", "pages/services", list, signal),
    [list],
    { everyMs: 3_000, keep: true },
  );
  const empty = (
    <Empty icon="service" title="No services">
      Define one with <code>mesarch service apply FILE</code>.
    </Empty>
  );
  return (
    <Page
      title="Services"
      description="Long-running programs that are kept at their number of instances."
    >
      <FrameworkState name="services" live={loaded}>
        {(live) => (
          <Card flush>
            <PagedList
              label="services"
              list={list}
              live={live}
              columns={COLUMNS}
              filters={[healthFilter()]}
              rowKey={({ id }) => id}
              empty={empty}
            />
          </Card>
        )}
      </FrameworkState>
    </Page>
  );
}
