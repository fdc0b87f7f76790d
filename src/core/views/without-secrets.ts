/** What is given to tasks may be secret, whatever it should be given in: variables, files, URIs, and credentials for their images. */
import { dockerParameterName } from "../../model/docker-parameter-name.ts";
import { uriWithoutSecrets } from "../../base/uri-secrets.ts";
import { withFields } from "../../model/with-fields.ts";
import type { CommandInfo_URI, Environment, Parameter } from "../../wire/gen/mesos/v1/mesos.ts";

/**
 * By field name. Keys of maps, which callers choose, are looked up here as well: each entry must cope with any value, because
 * an error while an answer is made ends the leadership.
 */
const without: Readonly<Record<string, (value: unknown) => unknown>> = {
  environment: (value) => {
    const { variables } = value as Environment;
    return Array.isArray(variables) ? { variables: variables.map(({ name }) => ({ name })) } : value;
  },
  uris: each((uri: CommandInfo_URI) => ({ ...uri, value: uri.value && uriWithoutSecrets(uri.value) })),
  // Of a volume.
  secret: () => undefined,
  // The credentials of a CSI volume.
  nodeStageSecrets: () => ({}),
  nodePublishSecrets: () => ({}),
  // Of an image.
  config: () => undefined,
  // The same in Mesos' first form, with a password in it.
  credential: () => undefined,
  // Of `docker run`: `env` has a name and a value.
  parameters: each(({ key, value }: Parameter) => ({ key, value: dockerParameterName(key) === "env" ? value?.replace(/=.*/s, "") : value })),
};

function each<T>(shown: (item: T) => unknown): (value: unknown) => unknown {
  return (value) => (Array.isArray(value) && value.length > 0 ? (value as T[]).map(shown) : value);
}

/** What may be told of a field, wherever in a message it is. */
export function shownOf(field: string, value: unknown): unknown {
  return value !== undefined && Object.hasOwn(without, field) ? without[field]!(value) : value;
}

/** The same message, or a copy where there was something. */
export function withoutSecrets<T>(message: T): T {
  return withFields(message, shownOf);
}
