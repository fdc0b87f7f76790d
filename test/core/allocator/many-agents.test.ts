/** 13.8: with more agents than one step handles, passes and cleared refusals continue in later steps. */
import test from "ava";
import { Allocator } from "../../../src/core/allocator/allocator.ts";
import type { Allocation } from "../../../src/core/allocator/settings.ts";
import { parsed } from "../model/resources/messages.ts";

const AGENTS = Array.from({ length: 1_800 }, (_, number) => `a${number}`);
const total = parsed("cpus:1;mem:128");
const BUDGET = 5_000;

function allocatorWithAgents(): Allocator {
  const allocator = new Allocator();
  for (const id of AGENTS) allocator.addAgent(id, { total, active: true });
  allocator.addFramework("f", { roles: ["*"], suppressedRoles: [], capabilities: {} });
  return allocator;
}

function allocateAll(allocator: Allocator, now: number): Allocation[] {
  const offers: Allocation[] = [];
  do offers.push(...allocator.allocate(now, BUDGET));
  while (allocator.pending);
  return offers;
}

const agentsOf = (offers: readonly Allocation[]): string[] => offers.map(({ agentId }) => agentId).sort();

test("13.8 each agent is offered once, although agents are added and removed during the pass", (t) => {
  const allocator = allocatorWithAgents();
  const first = allocator.allocate(0, BUDGET);
  t.true(allocator.pending);
  const removed = ["a500", "a1200", "a1799"];
  for (const id of removed) allocator.removeAgent(id);
  for (const id of ["a1200", "new"]) allocator.addAgent(id, { total, active: true });
  const expected = [...AGENTS.filter((id) => !removed.includes(id)), "a1200", "new"];
  t.deepEqual(agentsOf([...first, ...allocateAll(allocator, 0)]), expected.sort());
  t.deepEqual(allocator.invariants(), []);
});

test("13.8 REVIVE lifts all refusals immediately, and deleting them later does not affect new ones", (t) => {
  const allocator = allocatorWithAgents();
  for (const { agentId } of allocateAll(allocator, 0)) allocator.returnOffer("f", "*", agentId, total, 10, 0);
  t.deepEqual(allocateAll(allocator, 0), []);
  allocator.revive("f", ["*"]);
  const offers = allocator.allocate(0);
  t.deepEqual(agentsOf(offers), AGENTS.toSorted());
  t.true(allocator.pending, "some refusals are still to be deleted");
  for (const { agentId } of offers) allocator.returnOffer("f", "*", agentId, total, 60, 0);
  t.deepEqual(allocateAll(allocator, 10_000), []);
  t.is(allocator.nextDeadline(), 60_000);
  for (const id of AGENTS) allocator.removeAgent(id);
  t.is(allocator.nextDeadline(), undefined);
});
