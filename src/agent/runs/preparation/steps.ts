/** The steps that prepare a run. Whatever they create is released with the run, whether or not it starts. */
import type { Input } from "../../../core/agent/input.ts";
import type { Containers, RunSpec } from "../../../core/interfaces/containers.ts";
import type { Fetcher } from "../../../core/interfaces/fetcher.ts";
import type { TaskVolumes } from "../../../core/interfaces/task-volumes.ts";
import { FACT_LIMITS } from "../../../core/model/images/image-facts.ts";
import { labelOf, REQUIRES_VOLUMES_LABEL } from "../../../core/model/labels.ts";
import type { LeftOutEdits } from "../../../core/model/containers/local-mounts.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import type { Provisioner } from "../provisioner.ts";
import { imageOf } from "../run-container.ts";
import type { Preparation, PreparationStep } from "./pipeline.ts";
import { localPathsOf } from "../image-facts.ts";

export interface StepDependencies {
  readonly containers?: Pick<Containers, "checkHostPaths" | "hostPathKinds">;
  readonly fetcher: Fetcher;
  readonly provisioner: Provisioner;
  readonly deliver: (input: Input) => void;
  /** Applies the run's current disk limit to its sandbox. Absent if the host cannot enforce one. */
  readonly limitDisk?: ((runId: string) => Promise<void>) | undefined;
  /** Closes the run's private ports to outsiders. Returns undefined if there is nothing to wait for. */
  readonly protectPorts?: ((runId: string) => Promise<void> | undefined) | undefined;
  /** Gives the run's user the identity of its owner on an isolated network. Returns undefined if there is nothing to wait for. */
  readonly isolateUser?: ((spec: RunSpec) => Promise<void> | undefined) | undefined;
  /** Absent if the agent keeps no persistent volumes. */
  readonly volumes?: Pick<TaskVolumes, "prepare"> | undefined;
  /** Carries out the task's copy instruction. Absent if the agent keeps no snapshots. */
  readonly prepareCopies?: PreparationStep["run"] | undefined;
}

export function preparationSteps(dependencies: StepDependencies): readonly PreparationStep[] {
  const { containers, fetcher, provisioner, deliver, limitDisk, protectPorts, isolateUser, volumes, prepareCopies } = dependencies;
  const forContainers = (run: PreparationStep["run"]): PreparationStep => ({
    run: (preparation, signal) => (provisioner.isNeededFor(preparation.containerRequest) ? run(preparation, signal) : preparation),
    failure: (runId, reason) => ({ kind: "provisionFailed", runId, reason }),
  });
  return [
    ...(limitDisk === undefined ? [] : [limitSandbox(limitDisk)]),
    ...(protectPorts === undefined ? [] : [closePrivatePorts(protectPorts)]),
    identifyUser(isolateUser, ({ containerRequest }) => containerRequest.command.uris.length > 0),
    fetchUris(fetcher),
    forContainers((preparation, signal) =>
      provisioner.pullImages(preparation, signal, (message) => deliver({ kind: "imageAwaited", runId: preparation.spec.runId, message })),
    ),
    reportImage(provisioner, deliver),
    forContainers((preparation, signal) => provisioner.joinNetworks(preparation, signal)),
    forContainers((preparation, signal) => provisioner.joinGroupTable(preparation, signal)),
    forContainers((preparation) => provisioner.joinGroupIpc(preparation)),
    forContainers((preparation) => provisioner.describeContainer(preparation)),
    forContainers((preparation) => provisioner.nameContainer(preparation)),
    forContainers((preparation) => provisioner.addLoopbackRelay(preparation)),
    identifyUser(isolateUser, ({ networks }) => networks === undefined),
    ...(prepareCopies === undefined ? [] : [prepareSet(prepareCopies)]),
    ...(volumes === undefined ? [] : [provideVolumes(volumes, provisioner, deliver)]),
    reportHostPaths(dependencies),
    tryHostPaths(containers),
  ];
}

/** Comes last, so that a share has little time to fail before the agent uses it. */
function tryHostPaths(containers: StepDependencies["containers"]): PreparationStep {
  return {
    run: (preparation, signal) => containers?.checkHostPaths?.(preparation.spec, signal)?.then(() => preparation) ?? preparation,
    failure: (runId, reason, code) => ({ kind: "provisionFailed", runId, reason, isHung: code === "refused" }),
  };
}

function reportHostPaths({ containers = {}, provisioner, deliver }: StepDependencies): PreparationStep {
  return {
    run: (preparation, signal) => {
      const { spec, containerRequest, provided, leftOutEdits } = preparation;
      const [instance, root] = [containerRequest.instance, provided?.root];
      if (instance === undefined || root === undefined) return preparation;
      return localPathsOf(instance, root.config, containers, signal).then((hostPaths) => {
        if (hostPaths === undefined) return preparation;
        const facts = { ...provisioner.factsOf(instance, root), ...(leftOutEdits && { leftOutEdits }), hostPaths };
        deliver({ kind: "imageRead", runId: spec.runId, facts });
        return preparation;
      });
    },
    failure: (runId, reason, code) => ({ kind: "provisionFailed", runId, reason, isHung: code === "refused" }),
  };
}

/** A task that requires volumes is refused before its program can write anything that would be lost. */
function reportImage(provisioner: Provisioner, deliver: (input: Input) => void): PreparationStep {
  return {
    run: (preparation) => {
      const { spec, containerRequest, provided } = preparation;
      const { instance } = containerRequest;
      if (instance === undefined || provided?.root === undefined) return preparation;
      const facts = provisioner.factsOf(instance, provided.root);
      deliver({ kind: "imageRead", runId: spec.runId, facts });
      if (facts.volumes.length === 0 || labelOf(instance, REQUIRES_VOLUMES_LABEL) === undefined) return preparation;
      throw new MesarchError("refused", `its image needs a volume at ${printable(facts.volumes.join(", "))}`);
    },
    failure: (runId, reason) => ({ kind: "startFailed", runId, reason: `Not started, because ${reason}`, isInvalid: true }),
  };
}

/** Comes late, so that a generation and a lease begin only for a task that is about to start. */
function prepareSet(run: PreparationStep["run"]): PreparationStep {
  return { run, failure: (runId, reason) => ({ kind: "provisionFailed", runId, reason }) };
}

/** Must follow the fetcher, which could otherwise write into a volume, and the description of the container, which determines the user. */
function provideVolumes(host: Pick<TaskVolumes, "prepare">, provisioner: Provisioner, deliver: (input: Input) => void): PreparationStep {
  return {
    run: (preparation, signal) => {
      const { volumes, instance } = preparation.containerRequest;
      if (volumes === undefined) return preparation;
      const leftOutEdits: LeftOutEdits[] = [];
      const onLeftOut = (edits: LeftOutEdits): void => {
        const root = preparation.provided?.root;
        if (instance === undefined || root === undefined || leftOutEdits.push(edits) > FACT_LIMITS.directories) return;
        deliver({
          kind: "imageRead",
          runId: preparation.spec.runId,
          facts: { ...provisioner.factsOf(instance, root), leftOutEdits: [...leftOutEdits] },
        });
      };
      return host
        .prepare(preparation.spec, volumes, { ...provisioner.fillsOf(preparation, signal), onLeftOut })
        .then((spec) => ({ ...preparation, spec, ...(leftOutEdits.length > 0 && { leftOutEdits: leftOutEdits.slice(0, FACT_LIMITS.directories) }) }));
    },
    failure: (runId, reason, code) =>
      code === "invalid" || code === "refused"
        ? { kind: "startFailed", runId, reason: `Could not be started: ${reason}`, isInvalid: true }
        : { kind: "provisionFailed", runId, reason },
  };
}

/** Must precede every step that writes to the sandbox. */
function limitSandbox(limitDisk: (runId: string) => Promise<void>): PreparationStep {
  return {
    run: (preparation) => limitDisk(preparation.spec.runId).then(() => preparation),
    failure: (runId, reason) => ({ kind: "provisionFailed", runId, reason: `the disk limit of its sandbox cannot be set: ${reason}` }),
  };
}

/** Must precede the networks, which publish the ports. */
function closePrivatePorts(protectPorts: (runId: string) => Promise<void> | undefined): PreparationStep {
  return {
    run: (preparation) => protectPorts(preparation.spec.runId)?.then(() => preparation) ?? preparation,
    failure: (runId, reason) => ({ kind: "provisionFailed", runId, reason: `its private ports cannot be closed to outsiders: ${reason}` }),
  };
}

/** Must precede each process that the run's user has on the host's network: the fetcher, and the task itself. */
function identifyUser(isolateUser: StepDependencies["isolateUser"], isNeeded: (preparation: Preparation) => boolean): PreparationStep {
  return {
    run: (preparation) => (isNeeded(preparation) ? isolateUser?.(preparation.spec)?.then(() => preparation) : undefined) ?? preparation,
    failure: (runId, reason) => ({ kind: "provisionFailed", runId, reason }),
  };
}

function fetchUris(fetcher: Fetcher): PreparationStep {
  const fetch = async (preparation: Preparation, signal: AbortSignal): Promise<Preparation> => {
    const { runId, sandbox, user, grant, tenant } = preparation.spec;
    const { command, container } = preparation.containerRequest;
    // The user may exist only in the image. A restricted run must not borrow another account.
    const mayLackUser = grant === undefined && container !== undefined && imageOf(container) !== undefined;
    await fetcher.fetch(
      {
        runId,
        sandbox,
        user,
        uris: command.uris,
        ...(grant && { grant }),
        ...(tenant && { tenant }),
        ...(mayLackUser && { fallbackUser: "nobody" }),
      },
      signal,
    );
    return preparation;
  };
  return {
    run: (preparation, signal) => (preparation.containerRequest.command.uris.length === 0 ? preparation : fetch(preparation, signal)),
    failure: (runId, reason) => ({ kind: "fetchFailed", runId, reason }),
  };
}
