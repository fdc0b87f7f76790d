/** Bugs that only seeds with standby copies show. */
import type { PlantedBug } from "./planted-bug.ts";

const AGENT = "src/agent/copies";
const RULES = "src/core/copies";

const bugs: readonly Omit<PlantedBug, "seeds">[] = [
  {
    name: "an automatic recovery does not wait for the end of the lease",
    file: "src/frameworks/services/machine/volumes/copies/leases.ts",
    find: "launch!.leaseSeconds! * 1_000;",
    replace: "-2_000;",
    breaks: ["I67"],
    plan: "fenced-writer",
  },
  {
    name: "a move keeps its generation",
    file: "src/frameworks/services/machine/volumes/copies/promotion.ts",
    find: "generation: numberAfter(state, set.generation)",
    replace: "generation: set.generation",
    also: [{ file: `${RULES}/admission.ts`, find: "state.generation === generation || from === undefined", replace: "from === undefined" }],
    breaks: ["I68"],
    plan: "moves",
  },
  {
    name: "a move starts from the last round instead of the handover",
    file: "src/frameworks/services/machine/volumes/copies/promotion.ts",
    find: '?? last ?? "latest"',
    replace: '?? target.snapshots[0] ?? "latest"',
    breaks: ["I69"],
    plan: "moves",
  },
  {
    name: "a recovery states no loss after the host fell silent",
    file: "src/frameworks/services/machine/volumes/copies/promotion.ts",
    find: "until: now }",
    replace: "until: timeOf(snapshot, set) + 3_000 }",
    breaks: ["I70"],
    plan: "hung-writer",
  },
  {
    name: "a restored backup is trusted to name the writer",
    file: "src/frameworks/services/machine/volumes/copies/sets.ts",
    find: "set.verifiedIn === currentLineage(state)",
    replace: "true",
    breaks: ["I71"],
    plan: "restored-writer",
  },
  {
    name: "diverged data expires",
    file: "src/frameworks/services/machine/volumes/copies/promotion.ts",
    find: "awaitsHost: true, untilPurged: true",
    replace: "awaitsHost: true",
    breaks: ["I72"],
    plan: "isolated-writer",
  },
  {
    name: "a full copy gives up its newest snapshot",
    file: `${RULES}/retention.ts`,
    find: 'role === "copy" ? historyOf(set).slice(0, -1) : historyOf(set)',
    replace: "historyOf(set)",
    breaks: ["I72"],
    plan: "lease-outages",
  },
  {
    name: "a copy does not renew the lease",
    file: `${AGENT}/following.ts`,
    find: "if (leaseSerial === undefined) return;",
    replace: "if (leaseSerial !== 0) return;",
    breaks: ["I73"],
    plan: "lease-outages",
  },
  {
    name: "the rounds end when one fails",
    file: `${AGENT}/following.ts`,
    find: "if (signal.aborted) return;",
    replace: "return;",
    breaks: ["I74"],
    plan: "lease-outages",
  },
  {
    name: "a guest has no watchdog, and outlasts its holder's lease",
    file: "src/agent/runs/run-spec.ts",
    find: "accepted.holder !== undefined && { holder: accepted.holder }",
    replace: "{}",
    breaks: ["I75"],
    plan: "guests",
  },
  {
    name: "a move does not wait for the images on its target",
    file: "src/frameworks/services/machine/volumes/copies/transfers.ts",
    find: 'if (image?.state === "fetching")',
    replace: "if (false)",
    breaks: ["I80"],
    plan: "guests",
  },
  {
    name: "a stop-first guest starts beside its predecessor",
    file: "src/frameworks/services/machine/volumes/guests/holders.ts",
    find: "(maxSurge ?? maximumOverCapacity) === 0",
    replace: "(maxSurge ?? maximumOverCapacity) < 0",
    breaks: ["I44"],
    plan: "guests",
  },
];

export const copyBugs: readonly PlantedBug[] = bugs.map((bug) => ({ ...bug, name: `copies: ${bug.name}`, seeds: 5 }));
