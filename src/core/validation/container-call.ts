/** Validates the container calls of the agent API (Mesos 13.2): the container ids, and what a launch may request. */
import { containerIdError, containerName } from "../model/containers/container-ids.ts";
import { limits as bounds } from "../model/bounds/limits.ts";
import { measure, sizeError } from "../model/bounds/message-size.ts";
import { type Call, Call_AttachContainerInput_Type as InputType, Call_Type as CallType } from "../../wire/gen/mesos/v1/agent/agent.ts";
import type { CommandInfo, ContainerID, ContainerInfo, Resource, Value_Scalar } from "../../wire/gen/mesos/v1/mesos.ts";
import { unsupportedLaunchField } from "./launched-container.ts";
import { commandError, containerError } from "./task.ts";

/** The common form of all container calls, nested or not. */
export interface ContainerCall {
  /** The name of the call's submessage in the Mesos protos. */
  readonly part: string;
  readonly containerId?: ContainerID | undefined;
  /** The call applies only to nested containers. */
  readonly isNested?: boolean;
  readonly launch?: {
    readonly command?: CommandInfo | undefined;
    readonly container?: ContainerInfo | undefined;
    readonly resources?: readonly Resource[];
    readonly limits?: Readonly<Record<string, Value_Scalar>>;
  };
}

/** Returns undefined if the call is not a container call. */
export function containerCall(call: Call): ContainerCall | undefined {
  switch (call.type) {
    case CallType.LAUNCH_CONTAINER:
      return { part: "launch_container", ...call.launchContainer, launch: call.launchContainer! };
    case CallType.LAUNCH_NESTED_CONTAINER:
      return { part: "launch_nested_container", ...call.launchNestedContainer, launch: call.launchNestedContainer!, isNested: true };
    case CallType.LAUNCH_NESTED_CONTAINER_SESSION:
      return {
        part: "launch_nested_container_session",
        ...call.launchNestedContainerSession,
        launch: call.launchNestedContainerSession!,
        isNested: true,
      };
    case CallType.WAIT_CONTAINER:
      return { part: "wait_container", ...call.waitContainer };
    case CallType.WAIT_NESTED_CONTAINER:
      return { part: "wait_nested_container", ...call.waitNestedContainer, isNested: true };
    case CallType.KILL_CONTAINER:
      return { part: "kill_container", ...call.killContainer };
    case CallType.KILL_NESTED_CONTAINER:
      return { part: "kill_nested_container", ...call.killNestedContainer, isNested: true };
    case CallType.REMOVE_CONTAINER:
      return { part: "remove_container", ...call.removeContainer };
    case CallType.REMOVE_NESTED_CONTAINER:
      return { part: "remove_nested_container", ...call.removeNestedContainer, isNested: true };
    case CallType.ATTACH_CONTAINER_OUTPUT:
      return { part: "attach_container_output", ...call.attachContainerOutput };
    case CallType.ATTACH_CONTAINER_INPUT:
      return call.attachContainerInput?.type === InputType.CONTAINER_ID
        ? { part: "attach_container_input", ...call.attachContainerInput }
        : undefined;
    default:
      return undefined;
  }
}

/** Returns the reason if the call is invalid. The call must have passed the shape check. */
export function containerCallError(call: Call): string | undefined {
  const parsed = containerCall(call);
  if (parsed === undefined) return undefined;
  const { part, containerId = {}, isNested = false, launch } = parsed;
  const idProblem = containerIdError(containerId);
  if (idProblem !== undefined) return `'${part}.container_id' is invalid: ${idProblem}`;
  if (isNested && containerId.parent === undefined) return `Expecting '${part}.container_id.parent' to be present`;
  if (launch === undefined) return undefined;
  const { command, container, resources = [], limits = {} } = launch;
  const tooLarge = sizeError(`'${part}'`, measure(launch), bounds.batchBytes);
  if (tooLarge !== undefined) return tooLarge;
  const commandProblem = command === undefined ? "there is no command, and no image to provide one" : commandError(command, "Container");
  if (commandProblem !== undefined) return `'${part}.command' is invalid: ${commandProblem}`;
  const depth = containerName(containerId).split(".").length;
  // Mesos allows `linuxInfo` for a direct child of a task's container.
  const { linuxInfo, ...rest } = container ?? { volumes: [], networkInfos: [] };
  const unsupported = container && containerError({ ...rest, ...(depth !== 2 && linuxInfo && { linuxInfo }) });
  if (unsupported !== undefined) return `'${part}.container' is invalid: ${unsupported}`;
  const field = container && unsupportedLaunchField(container, depth > 1);
  if (field !== undefined)
    return `'${part}.container.${field}' is not supported for containers that are launched through the agent API: launch a task instead`;
  if (depth > 2 && (resources.length > 0 || Object.keys(limits).length > 0)) {
    return `'${part}' is invalid: containers at the second level of nesting or deeper have neither resources nor limits of their own`;
  }
  return depth === 1 ? resourcesError(resources, part) : undefined;
}

/** A standalone container's resources do not come from an offer, so they cannot be reserved, revocable or persistent. */
function resourcesError(resources: readonly Resource[], part: string): string | undefined {
  for (const { name, reservations, reservation, role = "*", revocable, disk } of resources) {
    const wrong =
      reservations.length > 0 || reservation !== undefined || role !== "*"
        ? "reserved"
        : revocable !== undefined
          ? "revocable"
          : disk?.persistence !== undefined
            ? "a persistent volume"
            : undefined;
    if (wrong !== undefined) return `'${part}.resources' is invalid: '${name}' is ${wrong}, which only a framework can use`;
  }
  return undefined;
}
