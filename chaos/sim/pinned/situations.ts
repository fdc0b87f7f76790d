/**
 * Rare situations in which the product or a check once failed. Each has a small plan in this folder, under its name, and a test asserts
 * that the plan still reaches it. A condition describes what faults and users did, so that it stays true when the product reacts differently.
 */
import type { Evidence } from "../../checkers/evidence.ts";
import type { PlanKind } from "../built-in/plan.ts";
import type { Judged } from "../judge.ts";
import * as copies from "./copy-conditions.ts";
import * as conditions from "./conditions.ts";
import * as gaps from "./gap-conditions.ts";

export interface Situation {
  readonly title: string;
  /** The seeds in which to search for it. */
  readonly kind: PlanKind;
  readonly occurs: (evidence: Evidence, judged: Judged) => boolean;
}

export const SITUATIONS: Readonly<Record<string, Situation>> = {
  "batch-before-gap": { title: "a leader dies after a batch that precedes the record of its gap", kind: "mixed", occurs: gaps.batchPrecedesGap },
  "gap-in-backup": { title: "etcd is restored to a batch that precedes the record of its gap", kind: "mixed", occurs: gaps.restoresBatchBeforeGap },
  "unheard-leaders": { title: "a master succeeds a leader that it never heard, and a clock was set", kind: "mixed", occurs: gaps.leaderIsUnheard },
  "brief-successor": {
    title: "a master hands over, loses its link to the successor, and leads again",
    kind: "mixed",
    occurs: gaps.successorIsCutOff,
  },
  "queued-heartbeats": { title: "a master is frozen throughout the term that it succeeds", kind: "mixed", occurs: gaps.successorWasFrozen },
  "unlisted-leader": { title: "a leader stores only the probe of a full store", kind: "mixed", occurs: conditions.leaderOnlyProbes },
  "merged-hold": { title: "a hold begins and ends in one batch", kind: "priorities", occurs: conditions.holdIsMerged },
  "late-kill": { title: "a kill waits for a slow commit", kind: "hosts", occurs: conditions.killIsLate },
  "late-repair": { title: "a failed disk returns just before its agent becomes unreachable", kind: "hosts", occurs: conditions.repairIsLate },
  "late-discovery": {
    title: "a new term learns of a silent host before it serves discovery",
    kind: "hosts",
    occurs: (_, { exemptions }) => exemptions.includes("I52: a new term does not serve discovery yet"),
  },
  "healthy-after-backup": { title: "an instance became healthy after the restored backup", kind: "builtIn", occurs: conditions.backupLacksHealth },
  "started-after-backup": { title: "a routed instance started after the restored backup", kind: "builtIn", occurs: conditions.backupLacksStart },
  "volume-after-backup": {
    title: "an index gets a volume in place of one that the backup lacks",
    kind: "builtIn",
    occurs: conditions.backupLacksVolume,
  },
  "return-after-backup": {
    title: "a removed service returns after the restored backup, and is applied again when its instances have ended",
    kind: "builtIn",
    occurs: conditions.backupLacksReturn,
  },
  "silent-after-restore": {
    title: "the backup has a routed instance that has ended, and whose host is silent",
    kind: "builtIn",
    occurs: conditions.backupHasEndedInstance,
  },
  "restored-window": {
    title: "a restore brings back the window of a machine that is not down",
    kind: "builtIn",
    occurs: conditions.windowIsRestored,
  },
  "orphan-on-full-disk": {
    title: "an agent with a full disk cannot report an orphan's address",
    kind: "builtIn",
    occurs: conditions.orphanHasFullDisk,
  },
  "unreported-orphan": {
    title: "an instance is killed while the only other one is an orphan that its agent cannot report",
    kind: "builtIn",
    occurs: conditions.unreportedOrphanRemains,
  },
  "wipe-after-switch": {
    title: "a switch back and a wipe both wait for etcd, behind the first use of a volume",
    kind: "builtIn",
    occurs: conditions.wipeFollowsUnstoredSwitch,
  },
  "overtaken-delivery": {
    title: "a frozen term's notification arrives after its successor's",
    kind: "monitoring",
    occurs: conditions.deliveryIsOvertaken,
  },
  "overdue-step": { title: "a release step exceeds its time limit while its agent is frozen", kind: "releases", occurs: conditions.stepIsOverdue },
  "return-to-new-term": {
    title: "an agent returns to a term that began while it was unreachable",
    kind: "builtIn",
    occurs: conditions.agentMissesTerm,
  },
  "missing-after-restore": {
    title: "a launch is lost in a restore, and too many other agents stay away to become unreachable",
    kind: "mixed",
    occurs: conditions.lostLaunchMeetsMissingAgents,
  },
  "silent-drain": { title: "an update begins while a silent host is being drained", kind: "builtIn", occurs: conditions.updateMeetsSilentDrain },
  "frozen-cron": {
    title: "a frozen cron instance gets two requests for a run",
    kind: "builtIn",
    occurs: (_, { marks }) => "cron: two requests in one millisecond" in marks,
  },
  "gone-holds": {
    title: "the host of a gone agent returns with the addresses that it held",
    kind: "stable",
    occurs: (_, { exemptions }) => exemptions.includes("I81: the holds were lost with the work directory of a gone agent"),
  },
  "gone-table": {
    title: "containers keep an old table on a host that was declared gone",
    kind: "stable",
    occurs: (_, { exemptions }) => exemptions.includes("I81: containers still run on a host that was declared gone"),
  },
  "old-table": { title: "a container starts on an agent that has not found the new term", kind: "stable", occurs: conditions.containerGetsOldTable },
  "unreported-copy": {
    title: "etcd is down for so long that a new copy cannot report its snapshots",
    kind: "copies",
    occurs: copies.copyCannotReport,
  },
  "copies-off-in-outage": {
    title: "copies are switched off while all masters and the writer's host are down",
    kind: "copies",
    occurs: copies.copiesEndInOutage,
  },
  "returning-copy": { title: "a replaced copy still exists when its successor becomes the writer", kind: "copies", occurs: copies.successorWrites },
  "unaware-writer": {
    title: "a replaced writer and its old copy return at the same time",
    kind: "copies",
    occurs: (_, { exemptions }) => exemptions.includes("I71: a replaced writer serves a copy, and neither knows of the recovery"),
  },
  "purged-copies": { title: "a purge of kept data also destroys its copy", kind: "copies", occurs: copies.purgeIncludesCopy },
  "purge-after-restore": { title: "data is purged after a restore has undone its move", kind: "copies", occurs: copies.purgeFollowsLostMove },
  "switch-under-orphan": { title: "an index switches back while an orphan writes to its data", kind: "copies", occurs: copies.switchMeetsOrphan },
  "seeded-again": {
    title: "a service that the backup lacks is created from a snapshot again",
    kind: "copies",
    occurs: copies.lostServiceIsSeededAgain,
  },
  "rebooted-clock": { title: "a writer's host reboots while its clock is wrong", kind: "copies", occurs: copies.writerRebootsWithWrongClock },
  "accepted-loss": {
    title: "the owner accepts a restored volume after a notice has named a later one",
    kind: "copies",
    occurs: copies.lossIsAccepted,
  },
  "ended-writer": { title: "the instance of a replaced writer appears to run after a restore", kind: "copies", occurs: copies.endedWriterAppears },
};
