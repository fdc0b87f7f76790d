/** Decides which user a task or executor runs as. The master authorizes the result, and the agent starts the process with it. */
import { type CommandInfo, type ContainerInfo, ContainerInfo_Type as ContainerType } from "../../../wire/gen/mesos/v1/mesos.ts";
import { parameterValues } from "../containers/container-requests.ts";

/** A resolved user. */
export interface UserIds {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
}

/** The values of USER, LOGNAME and HOME. Without a home directory, HOME is the sandbox. */
export interface Login {
  readonly name: string;
  readonly home?: string | undefined;
}

/** The replacement for a user that the image does not list: the host's account of that name, or another user of the image. */
export type UnknownUser = "host" | { readonly instead: string };

export interface UserSources {
  readonly command: Pick<CommandInfo, "user"> | undefined;
  readonly frameworkUser: string | undefined;
  readonly container?: ContainerInfo | undefined;
  /** The `USER` of the image. Only the agent knows it, after the pull. */
  readonly imageUser?: string | undefined;
  /** The users in the run's grant. Undefined if the run is unrestricted. */
  readonly grantedUsers?: readonly string[] | undefined;
}

/**
 * Returns `name` or `name:group`. An empty name means the agent's own user, or root in an image. Without `container`, the result is the
 * host user that fetches the URIs of the run.
 *
 * A restricted run never defaults to root. If its image names a user that was not granted, type MESOS ignores that user as Mesos does;
 * type DOCKER keeps it, and the agent then refuses the run unless the user resolves to a granted account.
 *
 * Mesos does not pass `command.user` to Docker, so an unrestricted DOCKER run keeps its image's user. The field applies only where that
 * would be root: a task that asks for fewer rights gets them.
 */
export function effectiveUser({ command, frameworkUser = "", container, imageUser: given, grantedUsers }: UserSources): string {
  const named = command?.user ?? "";
  const hasImage = given !== undefined || container?.type === ContainerType.DOCKER || container?.mesos?.image !== undefined;
  if (!hasImage) return named || frameworkUser;
  const parameter = parameterValues(container?.docker?.parameters, "user").at(-1);
  if (parameter !== undefined) return parameter;
  const [imageUser, isDocker] = [given ?? "", container?.docker !== undefined];
  if (grantedUsers === undefined && isDocker) return isRoot(imageUser) ? named || imageUser : imageUser;
  if (grantedUsers === undefined) return named || imageUser || frameworkUser;
  return named || (isDocker || grantedUsers.includes(imageUser) ? imageUser : "") || frameworkUser;
}

/** Applies to the result of `effectiveUser` for an unrestricted run. Returns undefined if the run must be refused, as Docker would. */
export function unknownUserRule({ command, container, imageUser = "" }: UserSources): UnknownUser | undefined {
  if (parameterValues(container?.docker?.parameters, "user").length > 0) return undefined;
  if (container?.docker !== undefined) return { instead: imageUser };
  return command?.user || imageUser === "" ? "host" : undefined;
}

/** Returns default variables. The task's own variables take precedence. */
export function loginEnvironment(login: Login | undefined, sandbox: string): Readonly<Record<string, string>> {
  return login === undefined ? {} : { HOME: login.home || sandbox, USER: login.name, LOGNAME: login.name };
}

function isRoot(user: string): boolean {
  return ["", "root", "0"].includes(splitUser(user).name);
}

/** Splits `name:group`. A missing part is empty. */
export function splitUser(user: string): { readonly name: string; readonly group: string } {
  const [name = "", group = ""] = user.split(":", 2);
  return { name, group };
}
