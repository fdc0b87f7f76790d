/** Parses the lists in OTEL_RESOURCE_ATTRIBUTES and OTEL_EXPORTER_OTLP_HEADERS: `key=value,…`, with percent-encoding. */

export interface KeyValueList {
  readonly pairs: Readonly<Record<string, string>>;
  /** One phrase for each part that was left out. Values may be secret, so it quotes only keys. */
  readonly errors: readonly string[];
}

export function parseKeyValueList(text: string): KeyValueList {
  const pairs = new Map<string, string>();
  const errors: string[] = [];
  for (const [index, part] of text.split(",").entries()) {
    if (part.trim() === "") continue;
    const separator = part.indexOf("=");
    const key = part.slice(0, Math.max(separator, 0)).trim();
    try {
      if (key === "") errors.push(`part ${index + 1} is not key=value`);
      else pairs.set(decodeURIComponent(key), decodeURIComponent(part.slice(separator + 1).trim()));
    } catch {
      errors.push(`${key} has an invalid percent sign (write it as %25)`);
    }
  }
  return { pairs: Object.fromEntries(pairs), errors };
}
