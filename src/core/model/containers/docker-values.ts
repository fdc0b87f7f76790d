/** Parses values as `docker run` does. Each function returns undefined for a string that Docker rejects. */

/** Returns bytes. Every unit is binary: `64m`, `64MB` and `64MiB` are the same size. */
export function parseDockerSize(text: string): number | undefined {
  const [, amount, prefix = "b"] = /^(\d{1,18}(?:\.\d{1,18})?) ?(?:([kmgtp])i?b?|b)?$/i.exec(text) ?? [];
  const bytes = Math.floor(Number(amount) * 1024 ** "bkmgtp".indexOf(prefix.toLowerCase()));
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** An empty value stands for an option without one, which switches it on. */
export function parseDockerBoolean(text: string): boolean | undefined {
  if (["", "1", "t", "T", "true", "True", "TRUE"].includes(text)) return true;
  return ["0", "f", "F", "false", "False", "FALSE"].includes(text) ? false : undefined;
}

export function parseDockerInteger(text: string, least: number, most: number): number | undefined {
  const number = /^[+-]?\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  return number >= least && number <= most ? number : undefined;
}

/** Splits `NAME=VALUE`. The value is undefined without an equals sign. */
export function splitAssignment(text: string): readonly [name: string, value: string | undefined] {
  const at = text.indexOf("=");
  return at === -1 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
}

/** Splits a value of `security-opt`, in which older versions of Docker had a colon for the equals sign. */
export function splitSecurityOption(text: string): readonly [name: string, value: string] {
  const at = text.search(/[:=]/);
  return at === -1 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}
