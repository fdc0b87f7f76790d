/** Advice for a master whose etcd is older than a restore. Confirming that etcd would put its old state in charge of all agents. */

export const JOIN_RESTORED_CLUSTER: string =
  "To join the restored cluster, run `mesarch token create master` on its master's host, and then " +
  "`mesarch join HOST --master --token TOKEN` on each old master's host.";

/** A master cannot distinguish the two causes. Like other reasons in the log, this ends without a full stop. */
export const AFTER_LATER_RESTORE: string =
  `${JOIN_RESTORED_CLUSTER} If there is no such cluster, this etcd was itself set back to a backup from before a restore: ` +
  "see docs/recover/cluster-state.md, Old masters return";
