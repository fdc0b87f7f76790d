import test from "ava";
import { Destinations } from "../../../../../src/frameworks/services/machine/placement/destinations.ts";

const SECOND = 1_000;
const WAIT_MS = 60 * SECOND;
const agent = { agentId: "agent1" };

/** The host is silent from 100 s, seems available at 175 s, is removed `upMs` later, and returns at 300 s. */
function waitAfterReturn(upMs: number): number {
  const destinations = new Destinations();
  destinations.update(agent, "available", 0, WAIT_MS);
  destinations.update(agent, "lost", 100 * SECOND, WAIT_MS);
  destinations.update(agent, "available", 175 * SECOND, WAIT_MS);
  destinations.remove(agent.agentId, 175 * SECOND + upMs);
  destinations.update(agent, "available", 300 * SECOND, WAIT_MS);
  return destinations.nextAt! - 300 * SECOND;
}

test("a silent host that is then declared unreachable has had one outage", (t) => {
  t.is(waitAfterReturn(200), WAIT_MS);
});

test("a host that was back in between has had two", (t) => {
  t.is(waitAfterReturn(30 * SECOND), 2 * WAIT_MS);
});
