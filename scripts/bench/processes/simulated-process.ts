/** Simulated agents in a process of their own. Argument: their options as JSON. Tells its counts five times a second. */
import { traffic } from "./light-link.ts";
import { SimulatedAgents, type SimulationOptions } from "./simulated-agents.ts";

export interface Counts {
  /** Wall clock, milliseconds. */
  readonly at: number;
  readonly confirmed: number;
  /** How often any was confirmed. */
  readonly confirms: number;
  readonly launches: number;
  readonly forgotten: number;
  /** Open streams to masters. */
  readonly links: number;
  /** Running tasks. */
  readonly running: number;
  /** Wall clock of the latest confirmation, in milliseconds. */
  readonly lastConfirmAt: number;
  /** Agents whose private ports are restricted. */
  readonly restricted: number;
  readonly handshakeBytes: number;
}

export interface Report extends Counts {
  /** The agents' ids, if they have their own connections. Such a process has few agents. */
  readonly ids: readonly string[];
}

const TELL_MS = 200;

// Ten thousand agents lose a stream at once, and each error's stack would be written down.
Error.stackTraceLimit = 0;

const options = JSON.parse(process.argv[2] ?? "{}") as SimulationOptions;
const agents = new SimulatedAgents(options);
const stop = (): void => void agents[Symbol.asyncDispose]().then(() => process.exit(0));
process.once("SIGTERM", stop);
process.on("message", ({ crash }: { crash: [agentId: string, taskId: string][] }) => agents.crash(new Map(crash)));
process.on("disconnect", () => process.exit(0));
process.send?.({ ready: true });
setInterval(() => {
  const ids = options.hasOwnConnections === true ? agents.agents.map(({ id }) => id) : [];
  process.send?.({ at: Date.now(), ...agents.counts, ...traffic, ids } satisfies Report);
}, TELL_MS);
