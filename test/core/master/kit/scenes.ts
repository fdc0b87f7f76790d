/** Starting points for scenarios in which the test decides every message of an agent. */
import assert from "node:assert/strict";
import { type FrameworkInfo, FrameworkInfo_Capability_Type as Capability } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentDouble } from "./agent-double.ts";
import type { FrameworkDouble } from "./framework-double.ts";
import { Scenario, type ScenarioOptions } from "./scenario.ts";

export const RESOURCES = "cpus:8;mem:8192;ports:[31000-31099]";

/** A partition-aware framework that may be disconnected for an hour. */
export const AWARE: Partial<FrameworkInfo> = { failoverTimeout: 3_600, capabilities: [{ type: Capability.PARTITION_AWARE }] };

export interface Scene {
  readonly s: Scenario;
  readonly agent: AgentDouble;
  readonly framework: FrameworkDouble;
}

/** An agent that does nothing by itself. It has not connected yet. */
export function passiveAgent(s: Scenario, hostname = "a", resources = RESOURCES): AgentDouble {
  return new AgentDouble(s, { hostname, address: `${hostname}:5052`, resources, automatic: false, obeys: false });
}

/** A passive agent that has registered. */
export function confirmedAgent(s: Scenario, hostname?: string, resources?: string): AgentDouble {
  const agent = passiveAgent(s, hostname, resources);
  agent.connectAndReport();
  assert(agent.confirmed, `agent ${agent.hostname} is not confirmed`);
  return agent;
}

/** The master has sent the launch of task t1, and the agent has not accepted it yet. */
export function launched(options?: ScenarioOptions): Scene {
  const s = new Scenario(options);
  const agent = confirmedAgent(s);
  const framework = s.subscribe(AWARE);
  framework.launch(agent, "t1");
  return { s, agent, framework };
}

/** Task t1 is running. */
export function running(options?: ScenarioOptions): Scene {
  const scene = launched(options);
  scene.agent.run("t1");
  return scene;
}
