import type { JSX } from "preact";
import type { ChangeReport } from "../../../frameworks/services/api/native.ts";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import { Action } from "../../components/action.tsx";
import { commandFramework, pathSegment } from "../../data/framework-api.ts";
import { formatCount, formatTime } from "../../format.ts";

/** The field `force` exists only if the dialog warns that a rollout is replaced. */
function change(
  method: "POST" | "PUT",
  action: string,
  id: string,
  fields: FormData,
): Promise<unknown> {
  return commandFramework(
    "services",
    method,
    `${action}/${pathSegment(id)}?${new URLSearchParams([...fields] as [string, string][])}`,
  );
}

function ReplacesRollout({ service }: { readonly service: ServiceReport }): JSX.Element | null {
  if (service.deploymentId === undefined) return null;
  return (
    <p>
      This replaces the rollout that is in progress.
      <input type="hidden" name="force" value="true" />
    </p>
  );
}

/** The framework refuses other numbers for an autoscaled service, except 0. */
function withinRange({ app: { autoscale } }: ServiceReport, instances: number): number {
  return autoscale === undefined
    ? instances
    : Math.min(autoscale.max, Math.max(autoscale.min, instances));
}

export function Scale({ service }: { readonly service: ServiceReport }): JSX.Element {
  const { id, app, may, status } = service;
  const { autoscale } = app;
  const min = autoscale?.min ?? 0;
  const max = may.change ? autoscale?.max : app.instances;
  const run = async (fields: FormData): Promise<string> => {
    await change("PUT", "scale", id, fields);
    return `Scaling ${id} to ${formatCount(Number(fields.get("instances")), "instance")}.`;
  };
  return (
    <Action
      label="Scale"
      title={`Scale ${id}?`}
      permitted={
        may.stop &&
        status !== "removing" &&
        !app.everyHost &&
        !service.isStep &&
        min <= (max ?? min)
      }
      primary
      run={run}
    >
      <label class="field">
        Instances
        <input
          type="number"
          name="instances"
          required
          min={min}
          max={max}
          defaultValue={withinRange(service, app.instances)}
        />
      </label>
      <p>
        It has {formatCount(app.instances, "instance")} now.{" "}
        {may.change
          ? min === 0 && "Zero suspends it."
          : "Only its owner and admins may add instances."}
      </p>
      {autoscale && (
        <p>
          It is autoscaled between {autoscale.min} and {autoscale.max} instances, so its load can
          change this number again. To keep more instances, raise <code>autoscale.min</code> in its
          definition.
        </p>
      )}
      <ReplacesRollout service={service} />
    </Action>
  );
}

/** Without a version, it returns to the last other one that has worked, and is hidden if there is none. */
export function RollBack({
  service,
  version,
}: {
  readonly service: ServiceReport;
  readonly version?: string;
}): JSX.Element {
  const { id, may, status, app, rollbackTarget } = service;
  const target = version ?? rollbackTarget;
  const run = async (fields: FormData): Promise<string> => {
    const { changes, warnings } = (await change("POST", "rollback", id, fields)) as ChangeReport;
    if (changes[0]?.action === "none" && warnings.length > 0) return warnings.join(" ");
    return [`Rolling back ${id}.`, ...warnings].join(" ");
  };
  // A request that names a version resumes a suspended service. Every other one names it, so that it deploys what the dialog shows.
  const resumes = version !== undefined && app.instances === 0;
  const permitted = may.change && target !== undefined && status !== "removing";
  return (
    <Action
      label={version === undefined ? "Roll back" : "Restore"}
      title={`Roll back ${id}?`}
      permitted={permitted}
      small={version !== undefined}
      run={run}
    >
      {target !== undefined && (
        <p>
          It returns to the version of{" "}
          <time dateTime={target} title={target}>
            {formatTime(Date.parse(target))}
          </time>
          {resumes ? ", and is resumed." : ", and keeps its number of instances."}
          {(resumes || app.instances > 0) && <input type="hidden" name="version" value={target} />}
        </p>
      )}
      <ReplacesRollout service={service} />
    </Action>
  );
}

export function Promote({ service }: { readonly service: ServiceReport }): JSX.Element {
  const { id, may, counts, runVersion: version } = service;
  const run = async (fields: FormData): Promise<string> => {
    fields.set("version", version);
    await change("POST", "promote", id, fields);
    return `Promoting the canary of ${id}.`;
  };
  return (
    <Action
      label="Promote"
      title={`Promote the canary of ${id}?`}
      permitted={may.change && counts.updated > 0}
      small
      run={run}
    >
      <p>All instances get the version of {formatTime(Date.parse(version))}.</p>
    </Action>
  );
}

export function Restart({ service }: { readonly service: ServiceReport }): JSX.Element {
  const { id, app, may, status } = service;
  const run = async (fields: FormData): Promise<string> => {
    await change("POST", "restart", id, fields);
    return `Restarting ${id}.`;
  };
  return (
    <Action
      label="Restart"
      title={`Restart ${id}?`}
      permitted={may.change && app.instances > 0 && status !== "removing"}
      run={run}
    >
      <p>A rolling update replaces all of its instances.</p>
      <ReplacesRollout service={service} />
    </Action>
  );
}

export function SuspendOrResume({ service }: { readonly service: ServiceReport }): JSX.Element {
  const { id, app, may, status } = service;
  const resumesWith = withinRange(service, service.resumesWith ?? 1);
  const scaleTo =
    (instances: number, toast: string) =>
    async (fields: FormData): Promise<string> => {
      fields.set("instances", String(instances));
      await change("PUT", "scale", id, fields);
      return toast;
    };
  const isScalable = status !== "removing" && !service.isStep;
  return (
    <>
      <Action
        label="Suspend"
        title={`Suspend ${id}?`}
        permitted={may.stop && isScalable && app.instances > 0}
        danger
        run={scaleTo(0, `Suspending ${id}.`)}
      >
        <p>All of its instances stop. It keeps its definition and its volumes.</p>
        <ReplacesRollout service={service} />
      </Action>
      <Action
        label="Resume"
        title={`Resume ${id}?`}
        permitted={may.change && isScalable && app.instances === 0}
        run={scaleTo(resumesWith, `Resuming ${id}.`)}
      >
        <p>
          It starts{" "}
          {app.everyHost ? "an instance on every host" : formatCount(resumesWith, "instance")}.
        </p>
        <ReplacesRollout service={service} />
      </Action>
    </>
  );
}
