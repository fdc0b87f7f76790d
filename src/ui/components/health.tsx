/** Shows the health of a service or job. */
import type { JSX } from "preact";
import { type Health, type HealthState, isUnhealthy } from "../../core/model/workload-health.ts";
import { formatEnum } from "../format.ts";
import { Badge, type Tone } from "./badge.tsx";
import type { Filter } from "./list.tsx";

interface HealthProps {
  readonly health: Health;
  /** A job in the state `suspended` is called paused, as its action is. */
  readonly isJob?: boolean;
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

function titleOf(state: string, isJob = false): string {
  return isJob && state === "suspended" ? "Paused" : formatEnum(state);
}

export function healthFilter({ isJob }: Pick<HealthProps, "isJob"> = {}): Filter<unknown> {
  const states = Object.keys(HEALTH_TONES).map((state) => [state, titleOf(state, isJob)]);
  return {
    id: "health",
    label: "Health",
    options: { unhealthy: "Needs attention", ...Object.fromEntries(states) },
  };
}

export function HealthBadge({ health, isJob }: HealthProps): JSX.Element {
  return <Badge tone={HEALTH_TONES[health.state]}>{titleOf(health.state, isJob)}</Badge>;
}

/** The state, with its whole reason if it is unhealthy. */
export function HealthCell({ health, isJob }: HealthProps): JSX.Element {
  return (
    <>
      <HealthBadge health={health} isJob={isJob} />
      {isUnhealthy(health.state) && <small class="reason">{health.reason}</small>}
    </>
  );
}
