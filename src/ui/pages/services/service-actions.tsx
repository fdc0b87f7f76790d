import type { ComponentProps, JSX } from "preact";
import { useState } from "preact/hooks";
import type { ChangeReport } from "../../../frameworks/services/api/native.ts";
import type { ServiceReport, VersionSummary } from "../../../frameworks/services/api/pages.ts";
import { Action } from "../../components/action.tsx";
import { ApiError } from "../../data/api-error.ts";
import { commandFramework, pathSegment } from "../../data/framework-api.ts";
import { formatCount, formatTime } from "../../format.ts";

interface ServiceActionProps extends ComponentProps<typeof Action> {
  readonly service: ServiceReport;
  /** It only changes the number of instances, which leaves a rollout running. */
  readonly scales?: boolean;
}

/** A rollout blocks this action, unless the request is forced. It is forced only if the dialog shows the effect on the rollout. */
function ServiceAction({
  service,
  scales,
  run,
  children,
  ...props
}: ServiceActionProps): JSX.Element {
  // While a dialog is open, the page keeps its data, so only a refusal reveals a new rollout.
  const [outdated, setOutdated] = useState<ServiceReport>();
  async function runOrWarn(fields: FormData): Promise<string | undefined> {
    try {
      return await run(fields);
    } catch (cause) {
      if (!(cause instanceof ApiError && "deployments" in cause.details)) throw cause;
      setOutdated(service);
      throw new Error(
        "Nothing was changed, because a rollout has just begun. To proceed, confirm again.",
        { cause },
      );
    }
  }
  return (
    <Action {...props} run={runOrWarn}>
      {children}
      {(service.deploymentId !== undefined || outdated === service) && (
        <p>
          {scales
            ? "The rollout that is in progress continues with the new number of instances."
            : "This replaces the rollout that is in progress."}
          <input type="hidden" name="force" value="true" />
        </p>
      )}
    </Action>
  );
}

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
    <ServiceAction
      service={service}
      scales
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
    </ServiceAction>
  );
}

/** Without a version, it returns to the last other one that has worked, and is hidden if there is none. */
export function RollBack({
  service,
  to,
}: {
  readonly service: ServiceReport;
  readonly to?: VersionSummary;
}): JSX.Element {
  const { version, instances = 0 } = to ?? {};
  const { id, may, status, app, rollbackTarget } = service;
  const target = version ?? rollbackTarget;
  const run = async (fields: FormData): Promise<string> => {
    const { changes, warnings } = (await change("POST", "rollback", id, fields)) as ChangeReport;
    if (changes[0]?.action === "none" && warnings.length > 0) return warnings.join(" ");
    return [`Rolling back ${id}.`, ...warnings].join(" ");
  };
  // A request that names a version resumes a suspended service. Every other one names it, so that it deploys what the dialog shows.
  const namesVersion = version !== undefined || app.instances > 0;
  const outcome =
    app.instances > 0
      ? "keeps its number of instances"
      : instances === 0
        ? "stays suspended"
        : `is resumed: it starts ${app.everyHost ? "an instance on every host" : formatCount(instances, "instance")}`;
  const permitted = may.change && target !== undefined && status !== "removing";
  return (
    <ServiceAction
      service={service}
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
          , and {outcome}.{namesVersion && <input type="hidden" name="version" value={target} />}
        </p>
      )}
    </ServiceAction>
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
    <ServiceAction
      service={service}
      label="Restart"
      title={`Restart ${id}?`}
      permitted={may.change && app.instances > 0 && status !== "removing"}
      run={run}
    >
      <p>A rolling update replaces all of its instances.</p>
    </ServiceAction>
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
      <ServiceAction
        service={service}
        label="Suspend"
        title={`Suspend ${id}?`}
        permitted={may.stop && isScalable && app.instances > 0}
        danger
        run={scaleTo(0, `Suspending ${id}.`)}
      >
        <p>All of its instances stop. It keeps its definition and its volumes.</p>
      </ServiceAction>
      <ServiceAction
        service={service}
        scales
        label="Resume"
        title={`Resume ${id}?`}
        permitted={may.change && isScalable && app.instances === 0}
        run={scaleTo(resumesWith, `Resuming ${id}.`)}
      >
        <p>
          It starts{" "}
          {app.everyHost ? "an instance on every host" : formatCount(resumesWith, "instance")}.
        </p>
      </ServiceAction>
    </>
  );
}
