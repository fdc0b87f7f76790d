/** An agent's calls to the services framework. They carry the agent's identity, and go only to instances that the leader has listed. */

export interface ServicesRequest {
  readonly method: "GET" | "POST";
  /** With its query. */
  readonly path: string;
  /** Sent as JSON. */
  readonly body?: unknown;
  /** Keeps the connection for a later request. Set it only for polls and reports, which may arrive twice. */
  readonly reusesConnection?: boolean;
  readonly signal: AbortSignal;
}

export interface ServicesApi {
  /** The base URLs of the framework's instances, active or not. */
  instances(): readonly string[];
  /** Calls the active instance, and returns its JSON. Rejects with a `MesarchError`. */
  call(request: ServicesRequest): Promise<unknown>;
  /** Reads the body of one instance's response. Throws a `MesarchError`. */
  read(instance: string, request: ServicesRequest): AsyncIterable<Uint8Array>;
}
