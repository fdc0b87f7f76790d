/** Bugs in the detection of silent hosts, in the reaction of services, and in their spread. */
import type { PlantedBug } from "./planted-bug.ts";

const MACHINE = "src/frameworks/services/machine";

const bugs: readonly Omit<PlantedBug, "seeds">[] = [
  {
    name: "a host that died with the leader is not probed",
    file: "src/core/master/hosts/checks.ts",
    find: "suspect(state, agentId, next.now);",
    replace: "",
    breaks: ["I49"],
    firstSeed: 8,
  },
  {
    name: "frameworks are not told that a host is back",
    file: "src/core/master/hosts/verdicts.ts",
    find: "notices.agent(state, tx, agentId);\n  noteChange(",
    replace: 'notices.agent(state, tx, agentId);\n  if (verdict !== "responding") noteChange(',
    breaks: ["I49"],
  },
  {
    name: "an agent is not reported as overdue while the brake holds",
    file: "src/core/master/agents/liveness.ts",
    find: "beginSilence(state, tx,",
    replace: "void (state, tx,",
    breaks: ["I49"],
    firstSeed: 10,
  },
  {
    name: "a refused connection counts as silence",
    file: "src/core/master/hosts/probes.ts",
    find: 'outcome !== "unanswered" || isLeaderInTrouble',
    replace: "isLeaderInTrouble",
    breaks: ["I50"],
    firstSeed: 10,
  },
  {
    name: "the leader ignores that a standby reaches the host",
    file: "src/master/leading/host-probes.ts",
    find: "attempt.acceptedByStandby = true;",
    replace: "attempt.acceptedByStandby = false;",
    breaks: ["I50"],
    firstSeed: 3,
  },
  {
    name: "a leader that is cut off counts its dead streams as agents",
    file: "src/master/master.ts",
    find: "this.agents.connected - cutOff",
    replace: "this.agents.connected",
    breaks: ["I51"],
    firstSeed: 3,
  },
  {
    name: "silent instances stay in discovery",
    file: `${MACHINE}/listing.ts`,
    find: "service.readyCount === 0",
    replace: "true",
    breaks: ["I52"],
  },
  {
    name: "silence empties discovery",
    file: `${MACHINE}/listing.ts`,
    find: "service.readyCount === 0",
    replace: "false",
    breaks: ["I52"],
  },
  {
    name: "an instance does not return to discovery with its host",
    file: `${MACHINE}/instances.ts`,
    find: "if (silence === instance.silence) return;",
    replace: "if (silence === instance.silence || silence === undefined) return;",
    breaks: ["I52"],
  },
  {
    name: "no timer is set for a replacement",
    file: `${MACHINE}/replacements.ts`,
    find: "else state.deadlines.setEarlier(",
    replace: "else void (",
    breaks: ["I53"],
    firstSeed: 2,
  },
  {
    name: "a replacement does not wait for 10 s of silence",
    file: `${MACHINE}/replacements.ts`,
    find: " + settings.silenceMs",
    replace: "",
    breaks: ["I54"],
  },
  {
    name: "a service without over-capacity gets early replacements",
    file: `${MACHINE}/replacements.ts`,
    find: "app.upgradeStrategy.maximumOverCapacity === 0",
    replace: "false",
    breaks: ["I54"],
  },
  {
    name: "each outage of a flapping link causes a new replacement",
    file: `${MACHINE}/settings.ts`,
    find: "hostStableMs: 30_000",
    replace: "hostStableMs: 0",
    breaks: ["I54"],
    firstSeed: 5,
  },
  {
    name: "an instance is stopped as soon as its replacement is due",
    file: `${MACHINE}/surplus.ts`,
    find: "!indexes.has(record.index)",
    replace: "true",
    breaks: ["I55"],
  },
  {
    name: "the spread ignores zones",
    file: "src/sdk/tracker/spread/known-agents.ts",
    find: "domain?.faultDomain ?? {}",
    replace: "{}",
    breaks: ["I56"],
    firstSeed: 21,
  },
  {
    name: "scaling down ignores the spread",
    file: `${MACHINE}/scaling.ts`,
    find: "app.spread === false",
    replace: "true",
    breaks: ["I56"],
  },
];

export const hostBugs: readonly PlantedBug[] = bugs.map((bug) => ({ ...bug, name: `hosts: ${bug.name}`, flag: "--hosts", seeds: 40 }));
