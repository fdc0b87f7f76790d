/** Validates the names and networks of a container. Their effect is derived where it is needed, with `dockerNetworkingOf`. */
import { DockerNetworking, dockerNetworkingOf, MAX_HOSTNAME_BYTES, NETWORK_PARAMETERS } from "../../model/containers/docker-networking.ts";
import { utf8Length } from "../../model/ids.ts";
import type { ContainerInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { ParameterTable } from "./settings.ts";

export const NETWORKING: ParameterTable = Object.fromEntries(
  Object.entries(NETWORK_PARAMETERS).map(([name, parse]) => [name, (value: string) => parse(value, new DockerNetworking())]),
);

/** Finds the errors that no single parameter shows. */
export function networkingError(container: ContainerInfo): string | undefined {
  if (utf8Length(container.hostname ?? "") > MAX_HOSTNAME_BYTES) return `The hostname is longer than ${MAX_HOSTNAME_BYTES} bytes`;
  const networking = dockerNetworkingOf(container);
  if (networking === undefined) return undefined;
  if (networking.choosesAddress && !networking.isAttached) return "The parameters ip, ip6 and mac-address need the network mode BRIDGE or USER";
  return networking.error;
}
