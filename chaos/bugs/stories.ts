/** Known mistakes that the stories about a volume must find. */
import type { StoryBug } from "./known-bug.ts";

const VOLUMES = "src/frameworks/services/machine/volumes";
const COPIES = `${VOLUMES}/copies`;
const INVENTORY = `${VOLUMES}/inventory`;

export const storyBugs: readonly StoryBug[] = [
  {
    name: "an unconfirmed copy is destroyed when its writer is declared gone",
    file: `${COPIES}/gone-agents.ts`,
    find: "writer.set.copies.length > 0 ||",
    replace: "writer.set.copies.some(({ isConfirmed }) => isConfirmed) ||",
    also: [{ file: `${VOLUMES}/destruction.ts`, find: "return facts.areAllListedAsEmpty;", replace: "return true;" }],
    breaks: ["I72"],
    depth: 2,
  },
  {
    name: "a copy that is switched off goes before the leader has heard its writer",
    file: `${COPIES}/upkeep.ts`,
    find: "state.instances.silentHosts.isResponding(writer.agentId)",
    replace: "true",
    breaks: ["I72"],
    depth: 2,
  },
  {
    name: "the only copy is destroyed because its record has no snapshot",
    file: `${COPIES}/listings.ts`,
    find: "isUnreported(copy) && listingOf(state, writer, copy)?.isEmpty === true",
    replace: "isUnreported(copy) && (writer.set.isGone === true || listingOf(state, writer, copy)?.isEmpty === true)",
    breaks: ["I72"],
    depth: 4,
  },
  {
    name: "a copy that was away is destroyed with its history",
    file: `${COPIES}/surplus.ts`,
    find: 'promised.size > 0 || isGood(state, writer, copy) ? "history" : undefined',
    replace: 'isGood(state, writer, copy) ? "history" : undefined',
    breaks: ["I82"],
  },
  {
    name: "an old decision destroys a copy when its host returns",
    file: `${COPIES}/upkeep.ts`,
    find: "!isFirstRound && isCopyAvailable(state, copy) &&",
    replace: "!isFirstRound && copy.isSurplus !== true &&",
    also: [
      { file: `${COPIES}/copy-offers.ts`, find: "isContained(state, service, writer, copy)", replace: "true" },
      { file: `${COPIES}/surplus.ts`, find: "byHistory(keeper, copy) > 0", replace: "isGood(state, writer, copy) && byHistory(keeper, copy) > 0" },
    ],
    breaks: ["I72"],
  },
  {
    name: "after a restore, only the sets that the record names are considered",
    file: `${INVENTORY}/facts.ts`,
    find: "listedSetsOf(state, recorded)",
    replace: "listedSetsOf(state, recorded).filter(({ token }) => state.copies.writers.has(token))",
    breaks: ["I69"],
  },
  {
    name: "after an acceptance, a recorded copy is replaced although it was a writer",
    file: `${INVENTORY}/apply.ts`,
    find: 'found.state.role === "copy" && found.state.generation <= generation &&',
    replace: "(recorded !== undefined || found.state.role === 'copy') &&",
    also: [
      {
        file: `${COPIES}/surplus.ts`,
        find: 'if (generationOf(newest) !== writer.set.generation) return "writes";',
        replace: "if (copy.problem) return undefined;",
      },
    ],
    breaks: ["I72"],
  },
  {
    name: "after a restore, a volume that the backup shows as kept cannot be the writer",
    file: `${INVENTORY}/apply.ts`,
    find: "  const needsGeneration =",
    replace: "  if (state.copies.writers.get(found?.token ?? '')?.set.replacedBy !== undefined) return;\n  const needsGeneration =",
    breaks: ["I74"],
  },
  {
    name: "after a restore, a switch back does not wait for the inventory",
    file: "src/frameworks/services/machine/commands/volume-commands.ts",
    find: "  requireInventory(state, current);\n",
    replace: "",
    also: [
      {
        file: `${COPIES}/kept-sets.ts`,
        find: "if (!isVerified(state, volume)) return {",
        replace: "volume = { ...volume, set: { ...volume.set, verifiedIn: currentLineage(state) } };\n  if (false) return {",
      },
    ],
    breaks: ["I67"],
  },
  {
    name: "after a restore, an index whose instance runs waits for no silent host",
    file: `${INVENTORY}/decision.ts`,
    find: "return needsOnlyOwn ?",
    replace: "return needsOnlyOwn || isInUse(found) ?",
    breaks: ["I65"],
  },
  {
    name: "a copy deletes a snapshot that a recovery has left behind",
    file: "src/core/copies/retention.ts",
    find: "const id = leftBehindBy(source, copy);",
    replace: "const id = undefined;",
    breaks: ["I72"],
  },
  {
    name: "21.14: no inventory is taken if the backup has no volume",
    file: `${VOLUMES}/load-sets.ts`,
    find: "state.settings.isRestored === true ||",
    replace: "(state.settings.isRestored === true && !state.volumes.byAgent.isEmpty) ||",
    breaks: ["I65"],
  },
  {
    name: "21.14: an empty volume is held only for an earlier task",
    file: `${INVENTORY}/empty-volumes.ts`,
    find: "  recordLoss(state, service,",
    replace: "  void (state, service,",
    breaks: ["I65"],
  },
  {
    name: "21.14: data that is found late is not listed",
    file: `${INVENTORY}/empty-volumes.ts`,
    find: 'emptyStart: "served" }',
    replace: "emptyStart: undefined }",
    breaks: ["I65"],
  },
  {
    name: "21.15: a restored writer starts before its copy has called",
    file: "src/core/copies/admission.ts",
    find: "requireReached(set, instruction.reached)",
    replace: "undefined",
    breaks: ["I69"],
  },
  {
    name: "21.15: a writer serves a copy whose newest snapshot it never took",
    file: "src/core/copies/serving.ts",
    find: "  if (rollback !== undefined) return rollback;\n",
    replace: "",
    breaks: ["I72"],
  },
  {
    name: "21.16: a service that is applied again leaves its kept volumes behind",
    file: `${VOLUMES}/kept-volumes.ts`,
    find: "restores: removal.key, ",
    replace: "",
    breaks: ["I65"],
    depth: 2,
  },
  {
    name: "21.7: an outdated plain volume serves while the host of the newest one is off",
    file: `${INVENTORY}/outdated-volumes.ts`,
    find: "if (isDoubtful) hold(state, service, volume);",
    replace: "",
    breaks: ["I65"],
  },
];
