/**
 * Agents keep the mark of the newest batch they acted on, and sessions of the SDK of that they were told of (9.6). One
 * that the registry lacks shows that its store was set back: what it holds is not what was said of it, so nothing is
 * concluded from it.
 */
import type { Epoch } from "../../../util/base/epoch.ts";
import type { BatchMark } from "../../../wire/gen/mesarch/v1/registry.ts";
import { AFTER_LATER_RESTORE } from "../../model/problems/restore-advice.ts";
import { lacks, markText, newestMark, setBack, whySetBack } from "./lineage.ts";
import type { AgentStream, MasterState } from "./state.ts";
import type { Tx } from "../step/tx.ts";

/** Who knows of the batch, and how, in words. */
type Witness = () => string;

const REMEDY = "If etcd was restored from a backup, run `mesarch registry restore`";

/** What brings back a cluster whose store came up empty. The id may be of a stranger's making, and is to be pasted. */
export function afterLoss(clusterId: string): string {
  const id = /^[\w.-]{1,100}$/.test(clusterId) ? clusterId : "ID";
  return `stop all masters, run \`mesarch registry restore --empty --cluster ${id} --yes\`, and start them (with a backup, run \`mesarch snapshot restore FILE\` instead)`;
}

/** The remedy for an agent that obeys a newer epoch than this leader's, and has no mark to show why. */
export function afterNewerEpoch(accepted: Epoch, own: Epoch): string {
  if (accepted.generation > own.generation) return `So the cluster was restored elsewhere. ${AFTER_LATER_RESTORE}`;
  return "If there is no newer leader, etcd was set back to an older state: stop all masters, run `mesarch registry restore --yes`, and start them";
}

export function by({ tables }: MasterState, { agentId, greeting }: AgentStream): Witness {
  return () => `agent ${agentId} (${tables.agents.get(agentId)?.info?.hostname ?? greeting.address}) has acted on`;
}

/**
 * True once that is certain: it is written down, so that nobody else leads either, and the leadership ends. A leader that
 * was merely deposed cannot write, and says nothing.
 */
export function isShown(state: MasterState, tx: Tx, mark: BatchMark | undefined, witness: Witness): boolean {
  if (whySetBack(state.tables) !== "") return true;
  if (mark === undefined || state.readOnly !== "" || !lacks(state.tables, mark) || !state.proves(mark)) return false;
  const lacking = whatIsLacking(state, mark, witness);
  const reason = isOfLaterRestore(state, mark)
    ? `the cluster was restored elsewhere: ${lacking}. ${AFTER_LATER_RESTORE}`
    : `etcd was set back to an older state: ${lacking}. ${REMEDY}`;
  setBack(tx, state.tables, reason);
  tx.send({ kind: "setBack", reason });
  return true;
}

/** Why an agent cannot be taken, if so: it says what would show the same, but it is not certain, or cannot be written down. */
export function doubtAbout(state: MasterState, mark: BatchMark | undefined, witness: Witness): string | undefined {
  if (mark === undefined || !lacks(state.tables, mark)) return undefined;
  const why = state.proves(mark) ? "etcd is full, so this cannot be recorded" : "the agent cannot prove it";
  return `${whatIsLacking(state, mark, witness)}, and ${why}: the agent is not accepted, and its tasks keep running. ${isOfLaterRestore(state, mark) ? AFTER_LATER_RESTORE : REMEDY}`;
}

/** Only a restore raises the generation, and none was made in this etcd. */
function isOfLaterRestore({ epoch }: MasterState, mark: BatchMark): boolean {
  return (mark.epoch?.generation ?? 0) > epoch.generation;
}

function whatIsLacking({ tables }: MasterState, mark: BatchMark, witness: Witness): string {
  const newest = newestMark(tables);
  const at = newest === undefined ? "" : ` (the newest one there is ${markText(newest)})`;
  return `${witness().slice(0, 400)} batch ${markText(mark).slice(0, 100)}, which is not in the registry${at}`;
}
