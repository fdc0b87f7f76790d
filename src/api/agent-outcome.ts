import type { ProcessIO, Response } from "../wire/gen/mesos/v1/agent/agent.ts";
import type { StatusOutcome } from "./status.ts";

/** What comes of a call to an agent. */
export type AgentOutcome =
  /** Done, or refused: an HTTP status and a text. */
  | StatusOutcome
  | { readonly kind: "response"; readonly response: Response }
  /** An answer that goes on. */
  | { readonly kind: "output"; readonly output: AsyncIterable<ProcessIO> };
