/** Redacts task fields that may contain secrets, even if they are not meant to: variables, files, URIs, the queries of checks, and image credentials. */
import { dockerParameterName } from "../containers/docker-parameter-name.ts";
import { pathWithoutSecrets, uriWithoutSecrets } from "../../../util/base/redaction.ts";
import { mapFields } from "../map-fields.ts";
import type { CommandInfo_URI, Environment, HealthCheck_HTTPCheckInfo, Parameter } from "../../../wire/gen/mesos/v1/mesos.ts";

/**
 * Redaction functions by field name. Map keys, which callers choose, are looked up here too. Each function must therefore accept any
 * value, because an error while building a response ends the leadership.
 */
const redactors: Readonly<Record<string, (value: unknown) => unknown>> = {
  environment: (value) => {
    const { variables } = value as Environment;
    return Array.isArray(variables) ? { variables: variables.map(({ name }) => ({ name })) } : value;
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
  parameters: each(({ key, value }: Parameter) => ({ key, value: dockerParameterName(key) === "env" ? value?.replace(/=.*/s, "") : value })),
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
