/** What every subsystem of the agent is opened with. */
import type { Clock } from "../../util/async/clock.ts";
import type { Scope } from "../../util/async/scope.ts";
import type { Random } from "../../util/base/random.ts";
import type { ServicesApi } from "../../core/interfaces/services-api.ts";
import type { WorkPaths } from "../checkpoint/paths.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { AgentReference } from "./agent-reference.ts";
import type { CompiledAgentOptions } from "./agent-start-options.ts";

export interface Assembly {
  readonly options: CompiledAgentOptions;
  readonly paths: WorkPaths;
  /** Stops the subsystems in the reverse order of their starts. */
  readonly scope: Scope;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly agent: AgentReference;
  readonly services: ServicesApi & { hasPrincipal(principal: string): boolean };
}
