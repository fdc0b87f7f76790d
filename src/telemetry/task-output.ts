/** The interface through which an agent sends its tasks' output to the collector. It does not load OpenTelemetry. */

export interface OutputLine {
  /** The attributes of the task. Its lines share this object. */
  readonly resource: Readonly<Record<string, string>>;
  readonly stream: "stdout" | "stderr";
  readonly text: string;
  /** Whole milliseconds since 1970. */
  readonly timeMs: number;
  /** Nanoseconds that are added to the time. Stores sort lines by time, and some drop a line whose time and text repeat. */
  readonly sequence: number;
}

/**
 * `accepted`: the collector has all lines but the `refused` ones, which must not be sent again. `invalid`: it refuses the data itself.
 * `failed`: any other answer, or none. No request may follow for `pauseMs`. `cause` is empty if the collector has all lines.
 */
export type Delivery = { readonly cause: string } & (
  | { readonly kind: "accepted"; readonly refused: number }
  | { readonly kind: "invalid" | "tooLarge" }
  | { readonly kind: "failed"; readonly isAnswered: boolean; readonly pauseMs: number }
);

export interface OutputSink extends AsyncDisposable {
  /** Makes one request. Several may be in progress. Never rejects. */
  send(lines: readonly OutputLine[]): Promise<Delivery>;
  /** Lists the cause as a problem, until it is called with undefined. */
  setProblem(cause: string | undefined): void;
}
