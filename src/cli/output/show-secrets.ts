/** The option with which a command prints the values that it otherwise hides. */
import { Option } from "commander";

export type SecretsFlags = Readonly<Partial<Record<"showSecrets", boolean | undefined>>>;

export function showSecretsOption(): Option {
  return new Option("--show-secrets", "print hidden values: variables, files, labels, arguments of commands, and credentials in URLs");
}

export function unlessShown<T>({ showSecrets }: SecretsFlags, value: T, redact: (value: T) => T): T {
  return showSecrets === true ? value : redact(value);
}
