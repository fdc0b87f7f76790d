/** The tab with a service's latest failed requests. */
import type { JSX } from "preact";
import { ingressesWithGaps } from "../../../core/model/request-gaps.ts";
import type {
  FailedRequestsView,
  FailedRequestView,
} from "../../../frameworks/services/features/requests/views.ts";
import { Badge, Notice } from "../../components/badge.tsx";
import { LocalList } from "../../components/list.tsx";
import { Card } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { pathSegment, readFramework } from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";
import { formatCount, formatDuration } from "../../format.ts";
import { links } from "../../links.ts";

/** Each refresh asks every ingress. */
const REFRESH_MS = 5_000;

const COLUMNS: readonly Column<FailedRequestView>[] = [
  { header: "Time", cell: ({ startTime }) => <Time ms={startTime} /> },
  {
    header: "Request",
    cell: ({ id, method, route }) => (
      <>
        <code>{id}</code>
        <small class="reason">{[method, route].filter(Boolean).join(" ")}</small>
      </>
    ),
  },
  { header: "Status", cell: ({ status }) => <Badge tone="bad">{status ?? "None"}</Badge> },
  { header: "Took", cell: ({ startTime, endTime }) => formatDuration(endTime - startTime) },
  {
    header: "Cause",
    cell: ({ cause, retries, lostHosts }) => (
      <>
        <span class="reason">{cause}</span>
        {retries > 0 && <small class="reason">after {formatCount(retries + 1, "attempt")}</small>}
        {lostHosts.length > 0 && <small class="reason">lost hosts: {lostHosts.join(", ")}</small>}
      </>
    ),
  },
  {
    header: "Instance",
    cell: ({ instance }) =>
      instance?.taskId === undefined ? (
        instance?.address
      ) : (
        <a href={links.task(instance.taskId)}>{instance.host ?? instance.address}</a>
      ),
  },
];

export function ServiceErrors({ id }: { readonly id: string }): JSX.Element {
  const load = (signal: AbortSignal): Promise<FailedRequestsView> =>
    readFramework("services", `errors/${pathSegment(id)}`, signal);
  const live = useLive(load, [id], { everyMs: REFRESH_MS });
  const { requests, thinned = 0, ingresses = [], silentIngresses = [] } = live.data ?? {};
  const empty =
    ingresses.length === 0 ? (
      <Empty title="No ingress answered">It is not known whether requests have failed.</Empty>
    ) : (
      <Empty title="No failed requests are recorded">
        The records began <Time ms={Math.max(...ingresses.map(({ since }) => since))} />.
      </Empty>
    );
  return (
    <>
      {silentIngresses.length > 0 && (
        <Notice tone="warn" title="Some failed requests may be missing">
          No answer came from the ingress on {silentIngresses.join(", ")}.
        </Notice>
      )}
      {ingressesWithGaps({ requests: requests ?? [], ingresses }).map(({ host, since }) => (
        <Notice key={host} tone="info" title="Earlier failed requests may be missing">
          The records of the ingress on {host} began <Time ms={since} />.
        </Notice>
      ))}
      {thinned > 0 && (
        <Notice tone="info" title="Some failures came too fast to be recorded">
          The ingresses have counted {formatCount(thinned, "further failure")}.
        </Notice>
      )}
      <Card flush>
        <LocalList
          label="failed requests"
          live={{ ...live, data: requests }}
          columns={COLUMNS}
          rowKey={(request) => request.id}
          empty={empty}
        />
      </Card>
    </>
  );
}
