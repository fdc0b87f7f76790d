export type ApiErrorKind = "forbidden" | "not-found" | "unavailable" | "failed";

/** A request that failed. The message includes the server's remedy. */
export class ApiError extends Error {
  readonly kind: ApiErrorKind;
  /** The server's error code, or "network" if no master responded. */
  readonly code: string;
  /** The other fields of the response. */
  readonly details: Readonly<Record<string, unknown>>;

  constructor(kind: ApiErrorKind, code: string, message: string, details: ApiError["details"] = {}) {
    super(message);
    this.kind = kind;
    this.code = code;
    this.details = details;
  }
}

/** No master responded, or none that could handle the request. */
export function isUnavailable(error: unknown): error is ApiError {
  return error instanceof ApiError && error.kind === "unavailable";
}

const KINDS: Readonly<Record<number, ApiErrorKind>> = { 401: "forbidden", 403: "forbidden", 404: "not-found", 503: "unavailable" };

/** Reads the error in a response, which may come from a proxy and not be JSON. */
export async function errorOf(response: Response): Promise<ApiError> {
  const body: unknown = await response.json().catch(() => undefined);
  const { code, message, remedy, ...details } = (body ?? {}) as Readonly<Record<string, unknown>>;
  const sentences = [message, remedy].filter((text): text is string => typeof text === "string" && text !== "");
  const text = sentences.map((sentence) => (/[.!?]$/.test(sentence) ? sentence : `${sentence}.`)).join(" ");
  const fallback = `The server responded with status ${response.status}.`;
  return new ApiError(
    KINDS[response.status] ?? "failed",
    String(code ?? response.status),
    text.charAt(0).toUpperCase() + text.slice(1) || fallback,
    details,
  );
}
