/** The options of a drain, and the services that it affects. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { DrainReport } from "../../../frameworks/services/drain-views.ts";
import { Notice } from "../../components/badge.tsx";
import { FrameworkUnavailable, readFramework } from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";

const MINUTE_MS = 60_000;
/** The first is the default. */
const DEADLINES = [
  [2 * MINUTE_MS, "After 2 minutes"],
  [10 * MINUTE_MS, "After 10 minutes"],
  [60 * MINUTE_MS, "After 1 hour"],
  [24 * 60 * MINUTE_MS, "After 1 day"],
  [0, "Immediately"],
] as const;

export function DrainFields({ agentId }: { readonly agentId: string }): JSX.Element {
  const [isSafe, setSafe] = useState(true);
  const path = `drain-impact?agent=${encodeURIComponent(agentId)}`;
  const { data, error } = useLive(
    (signal) => readFramework<DrainReport>("services", path, signal),
    [path],
  );
  const services = data?.services ?? [];
  const isAbsent = error instanceof FrameworkUnavailable && error.outage === "absent";
  const hasImmovable = services.some(({ cause }) => cause === "volumes" || cause === "constraint");
  return (
    <>
      {error !== undefined && !isAbsent && (
        <Notice tone="warn" title="The capacity of services cannot be checked">
          <p>{error.message}</p>
        </Notice>
      )}
      {services.length > 0 && (
        <Notice
          tone={isSafe ? "warn" : "bad"}
          title="These services need this agent for their minimum capacity"
        >
          {services.map(({ id, message }) => (
            <p key={id}>{message}</p>
          ))}
        </Notice>
      )}
      <label class="row check">
        <input
          type="checkbox"
          name="safe"
          checked={isSafe}
          onChange={(event) => setSafe(event.currentTarget.checked)}
        />
        Wait for services to keep their minimum capacity
      </label>
      {isSafe && hasImmovable && (
        <label class="row check">
          <input type="checkbox" name="stopImmovable" />
          Stop the services that can never move
        </label>
      )}
      <label class="field">
        Kill the remaining tasks{isSafe && " of other frameworks"}
        <select name="deadline">
          {DEADLINES.map(([ms, title]) => (
            <option value={ms}>{title}</option>
          ))}
        </select>
      </label>
    </>
  );
}
