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

/** `done`: the collector has accepted all lines but the `refused` ones, which must not be sent again. */
export type Delivery =
  | { readonly kind: "done"; readonly refused: number }
  | { readonly kind: "tooLarge" }
  | { readonly kind: "later"; readonly waitMs: number };

export interface OutputSink extends AsyncDisposable {
  /** Never rejects. */
  send(lines: readonly OutputLine[]): Promise<Delivery>;
  /** Lists the cause as a problem for a while. */
  noteLoss(cause: string): void;
}
