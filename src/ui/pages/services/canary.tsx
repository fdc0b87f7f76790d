import type { JSX } from "preact";
import type { RequestCounts } from "../../../core/model/usage-reports.ts";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import { Card, Stat } from "../../components/page.tsx";
import { Time } from "../../components/time.tsx";
import { formatCount, formatNumber, formatSignificant, formatTime } from "../../format.ts";
import { Promote } from "./service-actions.tsx";

/** The state of a canary, and the requests of both versions side by side. */
export function CanaryCard({ service }: { readonly service: ServiceReport }): JSX.Element {
  const { message, requests, promotesAt, earlierVersion } = service.canary!;
  // The key closes an open dialog when a later release begins, so that it cannot promote that one.
  const promote = <Promote key={service.runVersion} service={service} />;
  return (
    <Card title="Canary release" aside={promote}>
      <p>
        {message.charAt(0).toUpperCase() + message.slice(1)}.
        {promotesAt !== undefined && (
          <>
            {" "}
            Earliest promotion: <Time ms={promotesAt} />
          </>
        )}
      </p>
      {requests && (
        <div class="stats">
          <Requests label="Canary" version={service.runVersion} counts={requests.canary} />
          <Requests label="Earlier version" version={earlierVersion} counts={requests.earlier} />
        </div>
      )}
    </Card>
  );
}

interface RequestsProps {
  readonly label: string;
  readonly version: string;
  readonly counts: RequestCounts;
}

function Requests({ label, version, counts }: RequestsProps): JSX.Element {
  const failed = counts.errors + counts.unanswered;
  const share = `${formatSignificant((100 * failed) / Math.max(1, counts.requests))}% failed`;
  return (
    <Stat label={label} value={counts.requests === 0 ? "No requests" : share}>
      <span>
        {formatNumber(failed)} of {formatCount(counts.requests, "request")}
      </span>
      <span>Version of {formatTime(Date.parse(version))}</span>
    </Stat>
  );
}
