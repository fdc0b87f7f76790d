/** Names the intended differences from Docker that no single key of the file causes. The readers of the keys warn of the others. */
import { type App, isStateful, isStep, type UpgradeStrategy } from "../../frameworks/services/definitions/app.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";

interface Difference {
  readonly affects: (draft: Draft) => boolean;
  /** Whether it applies to a deployed definition, so that an earlier apply has named it. It must hold for the result of an affected draft. */
  readonly holdsFor: (app: App) => boolean;
  /** Ends with the remedy. */
  readonly text: string;
}

const DIFFERENCES: readonly Difference[] = [
  {
    affects: (draft) => keepsRunning(draft) && !draft.parameters.some(({ key }) => key === "read-only"),
    holdsFor: (app) => !isStep(app) && !hasParameter(app, "read-only"),
    text: "a restart after a crash begins with the image's files again. Keep the files that must last in a volume",
  },
  {
    affects: (draft) => keepsRunning(draft) && draft.fields["imageHealthCheck"] !== false,
    holdsFor: (app) => !isStep(app) && app.imageHealthCheck !== false,
    text: "an instance is replaced if it fails the health check of the file or the image. To tolerate more, raise healthcheck.retries",
  },
  {
    affects: () => true,
    holdsFor: () => true,
    text: "shares of the processors and of scarce memory follow deploy.resources.reservations. Processes are limited; pids_limit sets how many",
  },
  {
    affects: (draft) => hasAny(draft, "mem_limit", "deploy.resources.limits.memory") && !hasAny(draft, "memswap_limit"),
    holdsFor: (app) => typeof app.resourceLimits?.mem === "number" && !hasParameter(app, "memory-swap"),
    text: "the memory limit does not limit swap. To limit both, set memswap_limit",
  },
  {
    affects: () => true,
    holdsFor: () => true,
    text: "containers get further variables, such as MESOS_TASK_ID, and directories, such as /mnt/mesos. Use other names for your own",
  },
  {
    affects: (draft) => keepsRunning(draft) && !hasAny(draft, "restart", "deploy.restart_policy", "x-mesarch.restartPolicy"),
    holdsFor: endsAfterSuccess,
    text: "without restart, an instance that fails or loses its host is replaced. To restart it after exit code 0 too, set restart to always",
  },
  {
    affects: (draft) => draft.fields["restartPolicy"] === "on-failure" && !hasAny(draft, "x-mesarch.restartPolicy"),
    holdsFor: endsAfterSuccess,
    text: "after exit code 0, an apply that does not change the service leaves it ended. To run it again, use mesarch service restart",
  },
  {
    affects: ({ kind }) => kind === "step",
    holdsFor: isStep,
    text: "this is a release step, which runs once for each release. An apply that changes nothing does not repeat it; see docs/apps/releases.md",
  },
  {
    affects: overlapsInUpdate,
    holdsFor: (app) => !isStep(app) && !isStateful(app) && app.everyHost !== true && app.upgradeStrategy.maximumOverCapacity !== 0,
    text: "an update starts the new instance before the old one stops. To prevent that, set deploy.update_config.order to stop-first",
  },
  {
    affects: ({ fields }) => ((fields["networkGroups"] as readonly string[] | undefined)?.length ?? 0) > 1,
    holdsFor: ({ networkGroups = [] }) => networkGroups.length > 1,
    text: "one interface with one address serves all its networks. Do not choose a network by an interface's name",
  },
];

/**
 * Call this after the services have been translated. Returns the lines to print.
 *
 * @param deployed the definitions whose differences the user has seen already.
 */
export function describeDifferences(drafts: readonly Draft[], deployed: readonly App[]): string[] {
  const lines = DIFFERENCES.filter(({ holdsFor }) => !deployed.some(holdsFor)).flatMap(({ affects, text }) => {
    const names = drafts.filter(affects).map(({ name }) => name);
    return names.length === 0 ? [] : [`  ${names.length === drafts.length ? "all services" : names.join(", ")}: ${text}`];
  });
  return lines.length === 0 ? [] : ["differences from Docker (apply names each once; --differences repeats them):", ...lines];
}

function hasParameter({ container }: App, name: string): boolean {
  return container?.docker?.parameters.some(({ key }) => key === name) === true;
}

function endsAfterSuccess({ restartPolicy }: App): boolean {
  return restartPolicy === "on-failure";
}

function keepsRunning({ kind }: Draft): boolean {
  return kind !== "step";
}

function overlapsInUpdate(draft: Draft): boolean {
  const stopsFirst = draft.layout !== undefined || (draft.fields["upgradeStrategy"] as UpgradeStrategy | undefined)?.maximumOverCapacity === 0;
  return draft.kind === "replicated" && !stopsFirst && !hasAny(draft, "deploy.update_config.order", "x-mesarch.upgradeStrategy");
}

function hasAny({ keys }: Draft, ...paths: readonly string[]): boolean {
  return paths.some((path) => fieldAt(keys.self, path)?.isEmpty === false);
}
