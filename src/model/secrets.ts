/** Secrets that a framework gives to its tasks by their value. Those that are only named would have to be asked for elsewhere, which this version does not do. */
import { type Environment_Variable, type Secret, Secret_Type as SecretType } from "../wire/gen/mesos/v1/mesos.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function secretError({ type, reference, value }: Secret): string | undefined {
  if (type !== SecretType.VALUE) return "only secrets of type VALUE are supported by this version";
  if (reference !== undefined) return "a secret of type VALUE must not have a reference set";
  return value === undefined ? "a secret of type VALUE must have a value set" : undefined;
}

/** Whether a message has any, wherever in it: variables and volumes have a `secret`, and an image its `config`, or a `credential`. */
export function hasSecrets(message: unknown): boolean {
  if (typeof message !== "object" || message === null || message instanceof Uint8Array) return false;
  const { secret, config, credential } = message as { readonly secret?: unknown; readonly config?: unknown; readonly credential?: unknown };
  return typeof (secret ?? config ?? credential) === "object" || Object.values(message).some(hasSecrets);
}

/** As it is stored where it is sealed (13.16): masters take no such secret. */
export function isEmpty({ type, reference, value }: Secret): boolean {
  return type === undefined && reference === undefined && value === undefined;
}

/** Undefined if no variable can hold it. */
export function textOfSecret({ value }: Secret): string | undefined {
  try {
    const text = utf8.decode(value?.data);
    return text.includes("\0") ? undefined : text;
  } catch {
    return undefined;
  }
}

/** What a program finds in it. */
export function valueOf({ value, secret }: Environment_Variable): string {
  return value ?? (secret && textOfSecret(secret)) ?? "";
}
