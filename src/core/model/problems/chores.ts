/** The problems of a master's routine work on etcd (13.3). Backups report their own state. */
import type { FailingChore } from "../../../wire/gen/mesarch/v1/overview.ts";
import { command, type Condition, type Known } from "./problem.ts";

export type Chore = "compaction" | "size" | "defragmentation" | "certificate";

interface ChoreRule extends Pick<Condition, "remedy" | "commands"> {
  /** Completes "master NAME cannot …". */
  readonly work: string;
}

const RULES: Readonly<Record<Chore, ChoreRule>> = {
  compaction: {
    work: "compact etcd's history",
    remedy: "etcd grows until it is compacted. Read etcd's log, and check its members with etcdctl endpoint status.",
  },
  size: {
    work: "read etcd's size",
    remedy: "Without it, launches do not stop before etcd is full. Run etcdctl endpoint status with the master's certificate.",
  },
  defragmentation: {
    work: "defragment its host's etcd member",
    remedy: "The member's file keeps its unused space. Check etcd's log and disk.",
    commands: [command("host compact-etcd")],
  },
  certificate: {
    work: "renew its certificate for etcd",
    remedy:
      "It loses etcd when the certificate expires. Repeat mesarch setup or mesarch join on its host, which restores the files' owners and modes.",
  },
};

/** etcd's operator has chosen the role, and may compact rarely. The problem of the quota raises the alert in time. */
const REFUSED_COMPACTION: Condition = {
  code: "etcd_not_compacted",
  subject: "history",
  title: "Nothing compacts etcd's history",
  cause: "etcd lets only its root compact its history, and has not been seen to compact by itself, so it may grow until it is full",
  remedy: "Have etcd's operator start it with --auto-compaction-retention=1h, and start the masters with --no-etcd-compaction.",
};

export function choreCondition(failing: Known<FailingChore>): Condition {
  if (failing.chore === "compaction" && failing.isRefused) return REFUSED_COMPACTION;
  const { chore, master, cause } = failing;
  // A later release may have further chores.
  const { work, ...step } = Object.hasOwn(RULES, chore)
    ? RULES[chore as Chore]
    : { work: `do its chore ${chore}`, remedy: "Read that master's log." };
  return {
    code: "etcd_chore_failing",
    subject: `${chore} on ${master}`,
    title: `Master ${master} cannot ${work}`,
    cause: `master ${master} cannot ${work}: ${cause}`,
    ...step,
    runOn: master,
  };
}
