/**
 * The cases in which a checker accepts what it would otherwise reject. A checker counts one only where it excuses a finding, and the
 * simulation prints the counts. Each needs the two tests that CONTRIBUTING.md describes.
 */
export const EXEMPTIONS = [
  "I7: a relaunch overtakes the answer about a launch that never arrived",
  "I7: a repeated launch is refused after the answer that it never arrived",
  "I11: the kill of a task that the backup lacks was answered with TASK_UNKNOWN",
  "I44: an update stops an instance that was not ready yet",
  "I47: a request after a restore covers a writer that the backup has as a copy",
  "I49: the agent has not yet checked its repaired disk",
  "I52: a new term does not serve discovery yet",
  "I65: an empty volume replaces one that the backup lacks, and that no host in contact has",
  "I65: an index returns to the volume that the backup has, and a notice names the later one",
  "I66: a drain reports a task as gone whose earlier kill the backup lacks",
  "I68: a restore revives an unsealed writer whose successors were all destroyed",
  "I69: a restore revives an unsealed writer whose successors were all destroyed",
  "I70: the clock has jumped on the host that took the snapshot",
  "I70: a requested return to a snapshot undoes a later recovery",
  "I71: a replaced writer serves a copy, and neither knows of the recovery",
  "I71: a restore revives an unsealed writer whose successors were all destroyed",
  "I72: a copy was switched off while its writer was in contact, and that writer was lost later",
  "I72: a request after a restore covers a writer that the backup has as a copy",
  "I72: the last copy is no longer wanted",
  "I72: replaced writes go with a full set, or with copies that were switched off",
  "I74: the status shows that a further copy is kept for its history or its writes",
  "I81: the holds were lost with the work directory of a gone agent",
  "I81: containers still run on a host that was declared gone",
  "I81: the restored list of ingresses lacks the ingress",
  "I88: a master's wall clock was set, and the new leader did not see the old one's end",
  "I88: the client's own link to the leader was slow or lost packets",
  "I93: an instance that the backup lacks serves an index that has no other",
] as const;

export type Exemption = (typeof EXEMPTIONS)[number];
