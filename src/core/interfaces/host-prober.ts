/** Asks the kernel of a host whether it is running, with a TCP connection that carries no data. */

/** `unknown`: the attempt failed on this side, for example because the name did not resolve. It shows nothing about the host. */
export type ConnectOutcome = "accepted" | "refused" | "unanswered" | "unknown";

/** `standby`: the leader's own attempt was unanswered, but that of a standby was accepted. */
export type ProbeOutcome = ConnectOutcome | "standby";

export interface HostProber {
  /** Never rejects. The outcome is `unanswered` only after the whole timeout, and `unknown` after an abort. */
  connect(address: string, timeoutMs: number, signal: AbortSignal): Promise<ConnectOutcome>;
}
