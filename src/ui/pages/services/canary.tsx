import type { JSX } from "preact";
import {
  type Outcomes,
  type RequestCounts,
  unansweredOf,
} from "../../../core/model/usage-reports.ts";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import { Card, Stat } from "../../components/page.tsx";
import { Time } from "../../components/time.tsx";
import { formatCount, formatNumber, formatSignificant, formatTime } from "../../format.ts";
import { Promote } from "./service-actions.tsx";

/** The state of a canary, and the requests of both versions side by side. */
export function CanaryCard({ service }: { readonly service: ServiceReport }): JSX.Element {
  const { message, requests, outcomes, missesErrors, promotesAt, earlierVersion } = service.canary!;
  // The key closes an open dialog when a later release begins, so that it cannot promote that one.
  const promote = <Promote key={service.runVersion} service={service} />;
  return (
    <Card title="Canary release" aside={promote}>
      <p>
        {sentence(message)}
        {promotesAt !== undefined && (
          <>
            {" "}
            Earliest promotion: <Time ms={promotesAt} />
          </>
        )}
      </p>
      {requests && (
        <div class="stats">
          <Requests
            label="Canary"
            version={service.runVersion}
            counts={requests.canary}
            outcomes={outcomes?.canary}
            missesErrors={missesErrors}
          />
          <Requests
            label="Earlier version"
            version={earlierVersion}
            counts={requests.earlier}
            outcomes={outcomes?.earlier}
            missesErrors={missesErrors}
          />
        </div>
      )}
    </Card>
  );
}

function sentence(text: string): string {
  return `${text.replace(/^./, (first) => first.toUpperCase())}.`;
}

interface RequestsProps {
  readonly label: string;
  readonly version: string;
  readonly counts: RequestCounts;
  readonly outcomes: Outcomes | undefined;
  readonly missesErrors: true | undefined;
}

function Requests({ label, version, counts, outcomes, missesErrors }: RequestsProps): JSX.Element {
  const unanswered = outcomes === undefined ? 0 : unansweredOf(outcomes);
  const failed = counts.errors + counts.unanswered;
  const isUnknown = missesErrors === true && failed === 0;
  const percent = formatSignificant((100 * failed) / Math.max(1, counts.requests));
  const share = isUnknown ? "No failure seen" : `${percent}% failed`;
  return (
    <Stat
      label={label}
      value={counts.requests > 0 ? share : unanswered > 0 ? "No responses" : "No requests"}
    >
      <span>
        {isUnknown ? "in" : `${formatNumber(failed)} of`} {formatCount(counts.requests, "request")}
      </span>
      {unanswered > 0 && <span>{formatNumber(unanswered)} without a response so far</span>}
      <span>Version of {formatTime(Date.parse(version))}</span>
    </Stat>
  );
}
