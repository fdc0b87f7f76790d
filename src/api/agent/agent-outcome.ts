import type { ProcessIO, Response } from "../../wire/gen/mesos/v1/agent/agent.ts";
import type { StatusOutcome } from "../status.ts";

/** The result of a call to an agent. */
export type AgentOutcome =
  /** Success or rejection, as an HTTP status and a message. */
  | StatusOutcome
  | { readonly kind: "response"; readonly response: Response }
  /** A streamed response. */
  | { readonly kind: "output"; readonly output: AsyncIterable<ProcessIO> };
