/** Secrets that a framework passes to its tasks by value. References would need an external resolver, which this version lacks. */
import { type Environment_Variable, type Secret, Secret_Type as SecretType } from "../../../wire/gen/mesos/v1/mesos.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function secretError({ type, reference, value }: Secret): string | undefined {
  if (type !== SecretType.VALUE) return "only secrets of type VALUE are supported by this version";
  if (reference !== undefined) return "a secret of type VALUE must not have a reference set";
  return value === undefined ? "a secret of type VALUE must have a value set" : undefined;
}

/** Searches a message at any depth for secrets: the `secret` of a variable or volume, and the `config` or `credential` of an image. */
export function hasSecrets(message: unknown): boolean {
  if (typeof message !== "object" || message === null || message instanceof Uint8Array) return false;
  const { secret, config, credential } = message as { readonly secret?: unknown; readonly config?: unknown; readonly credential?: unknown };
  return typeof (secret ?? config ?? credential) === "object" || Object.values(message).some(hasSecrets);
}

/** A sealed secret is stored as an empty message (13.16). Masters reject an empty secret from a framework. */
export function isEmpty({ type, reference, value }: Secret): boolean {
  return type === undefined && reference === undefined && value === undefined;
}

/** Returns undefined if an environment variable cannot hold the value: it is not UTF-8, or contains NUL. */
export function textOfSecret({ value }: Secret): string | undefined {
  try {
    const text = utf8.decode(value?.data);
    return text.includes("\0") ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Returns the value of the variable as the process sees it. */
export function valueOf({ value, secret }: Environment_Variable): string {
  return value ?? (secret && textOfSecret(secret)) ?? "";
}
