/** Redacts task fields that may contain secrets, even if they are not meant to: variables, arguments, files, URIs, queries and image credentials. */
import { dockerParameterName } from "../containers/docker-parameter-name.ts";
import { commandWithoutSecrets, HIDDEN, pathWithoutSecrets, uriWithoutSecrets } from "../../../util/base/redaction.ts";
import { mapFields } from "../map-fields.ts";
import type { CommandInfo, CommandInfo_URI, Environment, HealthCheck_HTTPCheckInfo, Parameter } from "../../../wire/gen/mesos/v1/mesos.ts";

/**
 * Redaction functions by field name. Map keys, which callers choose, are looked up here too. Each function must therefore accept any
 * value, because an error while building a response ends the leadership.
 */
const redactors: Readonly<Record<string, (value: unknown) => unknown>> = {
  environment: (value) => {
    const { variables } = value as Environment;
    return Array.isArray(variables) ? { variables: variables.map(({ name }) => ({ name })) } : value;
  },
  command: (value) => {
    const command = withoutSecrets(value) as Partial<CommandInfo>;
    const { value: line, arguments: args } = command;
    if (typeof line !== "string" && !Array.isArray(args)) return command;
    return {
      ...command,
      ...(typeof line === "string" && { value: commandWithoutSecrets(line) }),
      ...(Array.isArray(args) && { arguments: args.map(() => HIDDEN) }),
    };
  },
  uris: each((uri: CommandInfo_URI) => ({ ...uri, value: uri.value && uriWithoutSecrets(uri.value) })),
  http: (value) => {
    const { path } = value as HealthCheck_HTTPCheckInfo;
    return typeof path === "string" && path.includes("?") ? { ...(value as object), path: pathWithoutSecrets(path) } : value;
  },
  // A volume's secret.
  secret: () => undefined,
  // The credentials of a CSI volume.
  nodeStageSecrets: () => ({}),
  nodePublishSecrets: () => ({}),
  // An image's registry credentials.
  config: () => undefined,
  // The deprecated Mesos form of image credentials, which contains a password.
  credential: () => undefined,
  // `docker run` parameters. The value of `env` has the form `name=value`.
  parameters: each(({ key, value }: Parameter) => {
    const name = dockerParameterName(key);
    return { key, value: name === "env" ? value?.replace(/=.*/s, "") : name === "health-cmd" ? HIDDEN : value };
  }),
};

function each<T>(redact: (item: T) => unknown): (value: unknown) => unknown {
  return (value) => (Array.isArray(value) && value.length > 0 ? (value as T[]).map(redact) : value);
}

/** Returns the redacted value of a field, at any depth of a message. */
export function redactField(field: string, value: unknown): unknown {
  return value !== undefined && value !== null && Object.hasOwn(redactors, field) ? redactors[field]!(value) : value;
}

/** Returns a redacted copy, or the message itself if it has nothing to redact. */
export function withoutSecrets<T>(message: T): T {
  return mapFields(message, redactField);
}

/** For the owner of all tasks in the message, which may see their commands. */
export function withOwnCommands<T>(message: T): T {
  return mapFields(message, (field, value) => (field === "command" ? withoutSecrets(value) : redactField(field, value)));
}

/** For the web UI's page of one task, which shows the command on request. The caller's permissions must have been applied. */
export function taskForPage<T>(message: T): T {
  return mapFields(message, (field, value) => (field === "command" ? value : redactField(field, value)));
}
