/** Shows the health of a service or job. */
import type { JSX } from "preact";
import { type Health, type HealthState, isUnhealthy } from "../../core/model/workload-health.ts";
import { formatEnum } from "../format.ts";
import { Badge, type Tone } from "./badge.tsx";
import type { Filter } from "./list.tsx";

interface HealthProps {
  readonly health: Health;
}

export const HEALTH_TONES: Readonly<Record<HealthState, Tone>> = {
  down: "bad",
  failing: "bad",
  degraded: "warn",
  waiting: "warn",
  deploying: "info",
  removing: "neutral",
  healthy: "good",
  suspended: "neutral",
};

export const HEALTH_FILTER: Filter<unknown> = {
  id: "health",
  label: "Health",
  options: {
    unhealthy: "Needs attention",
    ...Object.fromEntries(Object.keys(HEALTH_TONES).map((state) => [state, formatEnum(state)])),
  },
};

export function HealthBadge({ health }: HealthProps): JSX.Element {
  return <Badge tone={HEALTH_TONES[health.state]}>{formatEnum(health.state)}</Badge>;
}

/** The state, with its whole reason if it is unhealthy. */
export function HealthCell({ health }: HealthProps): JSX.Element {
  return (
    <>
      <HealthBadge health={health} />
      {isUnhealthy(health.state) && <small class="reason">{health.reason}</small>}
    </>
  );
}
