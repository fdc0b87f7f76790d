/** What is given to tasks may be secret, whatever it should be given in: variables, files, URIs, and credentials for their images. */
import { uriWithoutSecrets } from "../../model/secrets.ts";
import { withFields } from "../../model/with-fields.ts";
import type { CommandInfo_URI, Environment, Parameter } from "../../wire/gen/mesos/v1/mesos.ts";

const without: Readonly<Record<string, (value: never) => unknown>> = {
  environment: ({ variables }: Environment) => ({ variables: variables.map(({ name }) => ({ name })) }),
  uris: (all: readonly CommandInfo_URI[]) =>
    all.length === 0 ? all : all.map((uri) => ({ ...uri, value: uri.value && uriWithoutSecrets(uri.value) })),
  // Of a volume.
  secret: () => undefined,
  // Of an image.
  config: () => undefined,
  // The same in Mesos' first form, with a password in it.
  credential: () => undefined,
  // Of `docker run`: `env` has a name and a value.
  parameters: (all: readonly Parameter[]) =>
    all.map(({ key, value }) => ({ key, value: /^(?:e|env)$/.test(key ?? "") ? value?.replace(/=.*/s, "") : value })),
};

/** What may be told of a field, wherever in a message it is. */
export function shownOf(field: string, value: unknown): unknown {
  return value !== undefined && Object.hasOwn(without, field) ? without[field]!(value as never) : value;
}

/** The same message, or a copy where there was something. */
export function withoutSecrets<T>(message: T): T {
  return withFields(message, shownOf);
}
