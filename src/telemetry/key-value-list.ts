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

/** The names and values that both HTTP and gRPC accept. */
const HEADER_NAME = /^[\w.-]+$/;
const HEADER_VALUE = /^[ -~]*$/;

/**
 * Leaves out the headers that an exporter would reject, because it quotes them in its errors. In a mistyped header, even the key may
 * contain the token, so the errors name only positions.
 */
export function checkHeaders(text: string): { readonly valid: string; readonly errors: readonly string[] } {
  const valid: string[] = [];
  const errors: string[] = [];
  for (const [index, part] of text.split(",").entries()) {
    if (part.trim() === "") continue;
    const [name = "", value = ""] = Object.entries(parseKeyValueList(part).pairs)[0] ?? [];
    if (HEADER_NAME.test(name) && HEADER_VALUE.test(value)) valid.push(part);
    else errors.push(`part ${index + 1} is not key=value (write a header as Authorization=Basic%20TOKEN, and a percent sign as %25)`);
  }
  return { valid: valid.join(), errors };
}
