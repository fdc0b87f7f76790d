/** The result of a call, independent of the transport. */
export interface Status {
  /** An HTTP status code. */
  readonly code: number;
  readonly message: string;
}

export type StatusOutcome = Status & { readonly kind: "status" };

export function status(code: number, message: string): StatusOutcome {
  return { kind: "status", code, message };
}
