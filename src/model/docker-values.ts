/** Parses values as `docker run` does. Each function returns undefined for a text that Docker rejects. */

/** Returns bytes. Every unit is binary: `64m`, `64MB` and `64MiB` are the same size. */
export function parseDockerSize(text: string): number | undefined {
  const [, amount, prefix = "b"] = /^(\d{1,18}(?:\.\d{1,18})?) ?(?:([kmgtp])(?:i?b)?|b)?$/i.exec(text) ?? [];
  const bytes = Math.floor(Number(amount) * 1024 ** "bkmgtp".indexOf(prefix.toLowerCase()));
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** An empty value stands for an option without one, which switches it on. */
export function parseDockerBoolean(text: string): boolean | undefined {
  if (["", "1", "t", "T", "true", "True", "TRUE"].includes(text)) return true;
  return ["0", "f", "F", "false", "False", "FALSE"].includes(text) ? false : undefined;
}
