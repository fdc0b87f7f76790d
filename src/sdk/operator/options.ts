/** The options and filters of `OperatorClient`. */
import type { ChannelCredentials } from "@grpc/grpc-js";
import type { Clock } from "../../util/async/clock.ts";
import type { StoredIdentityOptions } from "../../security/stored-identity.ts";
import type { OperatorRequest } from "../../wire/gen/mesarch/v1/operator.ts";
import type { Leader } from "../discovery/leader.ts";
import type { CallOptions } from "../scheduler/pending-calls.ts";
import type { TraceHeaders } from "../tracing.ts";

export interface OperatorOptions {
  /** Comma list or array of `host:port`; the port is 6050 unless named. */
  readonly masters: string | readonly string[];
  /** The default timeout of a call in milliseconds, including failovers. Default 10,000. */
  readonly timeoutMs?: number;
  /** The identity file that `mesarch login` writes. Default: no authentication, over plain TCP. */
  readonly identity?: string | undefined;
  /** gRPC credentials, in place of an identity. */
  readonly credentials?: ChannelCredentials | undefined;
  /** With `credentials`: those for agents, if they differ. */
  readonly agentCredentials?: ChannelCredentials | undefined;
  /** A file that caches the addresses of masters for the next start. Default: none. Its directory has to exist. */
  readonly mastersFile?: string | undefined;
  /** Called when no leader was found for a second, with the status of each master, and again when that changes. */
  readonly onNoLeader?: ((said: string) => void) | undefined;
  /** The parent of commands that have neither their own trace headers nor an active span. */
  readonly trace?: TraceHeaders | undefined;
  /** @internal Receives the renewals of the identity, and the reason if it is locked out. */
  readonly log?: StoredIdentityOptions["log"];
  /** For tests. */
  readonly clock?: Clock;
}

export interface ReadOptions extends CallOptions {
  /** Any master may answer from its own copy of the registry, so the query also works without a leader. Default false. */
  readonly allowStale?: boolean;
}

export interface TaskFilter {
  readonly frameworkId?: string;
  readonly agentId?: string;
  /** Also finished tasks, from history. Default false. */
  readonly finished?: boolean;
  /** At most this many, newest first. Default 1,000. */
  readonly limit?: number;
}

export interface OperationFilter {
  readonly frameworkId?: string | undefined;
  readonly agentId?: string | undefined;
  /** Only this operation, whatever its state. */
  readonly uuid?: string | undefined;
  /** Also recent operations that have ended and need no acknowledgement. Default false. */
  readonly finished?: boolean | undefined;
}

/** Two leaders, one after the other. */
export interface Succession {
  readonly from: Leader;
  readonly to: Leader;
}

export type Request = NonNullable<OperatorRequest["call"]>;
