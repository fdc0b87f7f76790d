import type { JSX } from "preact";
import type { JobSummary } from "../../../frameworks/cron/api/pages.ts";
import type { Outcome } from "../../../frameworks/cron/machine/records.ts";
import { Badge, type Tone } from "../../components/badge.tsx";
import { formatEnum } from "../../format.ts";

const OUTCOMES: Readonly<Record<Outcome, Tone>> = {
  succeeded: "good",
  failed: "bad",
  timed_out: "bad",
  killed: "neutral",
  missed: "warn",
  skipped: "neutral",
  unknown: "warn",
};

export function OutcomeBadge({ outcome }: { readonly outcome: Outcome }): JSX.Element {
  return <Badge tone={OUTCOMES[outcome]}>{formatEnum(outcome)}</Badge>;
}

export function Schedule({
  schedule,
  scheduleTimeZone,
  parents = [],
}: Pick<JobSummary, "schedule" | "scheduleTimeZone" | "parents">): JSX.Element {
  if (schedule === undefined)
    return (
      <span class="truncate">
        {parents.length > 0 ? `After ${parents.join(", ")}` : "On demand"}
      </span>
    );
  return (
    <span class="truncate">
      <code>{schedule}</code> <span class="muted">{scheduleTimeZone}</span>
    </span>
  );
}
