/** I42: under any leader, what frameworks launch and reserve never takes a role above its limit. Headroom is not checked here. */
import type { Amounts, RowChange } from "../history/event.ts";
import { parseReservedKey, sumOf } from "../history/reservations.ts";
import type { Evidence } from "./evidence.ts";
import { atomsOf, type Commit, hidesOrder, isRestore, type TaskRow } from "./registry-log.ts";
import { isEnd } from "./states-table.ts";
import { Tally, type Verdict } from "./verdict.ts";

type AgentRow = Extract<RowChange, { table: "agent" }>;

/**
 * Tested: atoms in which a framework added to the consumption of a role with a limit.
 *
 * A consumption also rises when an agent returns or an operator reserves, and offers that were made before stay valid. Such increases are
 * therefore allowed on top of the limit until the epoch ends. Executors are not counted, which can only hide a violation.
 */
export function quota(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I42");
  const { commits } = evidence.registry;
  const roles = new Set(commits.flatMap(({ value }) => value.rows.flatMap((row) => (row.table === "quota" ? Object.keys(row.limits ?? {}) : []))));
  for (const role of roles) withinLimit(tally, commits, role);
  return [tally.verdict()];
}

function withinLimit(tally: Tally, commits: readonly Commit[], role: string): void {
  const consumption = new Consumption(role);
  let limits: Amounts = {};
  let slack: Amounts = {};
  let epoch: string | undefined;
  for (const commit of commits) {
    if (commit.epoch !== epoch) slack = {};
    epoch = commit.epoch;
    for (const atom of atomsOf(commit)) {
      for (const row of atom) if (row.table === "quota") limits = row.limits?.[role] ?? {};
      const { byFrameworks, byOthers } = consumption.apply(atom);
      slack = sumOf([slack, byOthers]);
      if (isRestore(commit) || hidesOrder(commit, "quota")) continue;
      for (const name of Object.keys(byFrameworks)) {
        const limit = limits[name];
        if (limit === undefined) continue;
        tally.tested();
        const consumed = consumption.total[name] ?? 0;
        if (consumed > limit + (slack[name] ?? 0))
          tally.violated(`role ${role} consumes ${consumed} ${name} at revision ${commit.revision}, above its limit of ${limit}`, commit);
      }
    }
  }
}

/** The consumption of a role and its descendants, computed from the rows (16.2). */
class Consumption {
  readonly #role: string;
  readonly #agents = new Map<string, AgentRow>();
  readonly #tasks = new Map<string, TaskRow>();
  readonly #launches = new Set<string>();
  readonly #operations = new Set<string>();

  constructor(role: string) {
    this.#role = role;
  }

  get total(): Amounts {
    return sumOf([...this.#agents.keys()].map((agent) => this.#on(agent)));
  }

  /** Returns the increases. */
  apply(rows: readonly RowChange[]): { readonly byFrameworks: Amounts; readonly byOthers: Amounts } {
    const byFrameworks: Amounts[] = [];
    const byOthers: Amounts[] = [];
    const returned: string[] = [];
    for (const row of rows) {
      if (row.table === "agent") {
        const before = this.#agents.get(row.id);
        if (before?.standing !== row.standing || before?.generation !== row.generation) returned.push(row.id);
        this.#agents.set(row.id, row);
      } else if (row.table === "task") {
        const { task } = row;
        const isCounted = task !== undefined && !isEnd(task.latest) && this.#covers(task.role ?? "*");
        // A row that returns is adopted, not launched.
        const isLaunch = task?.state === "TASK_STAGING" && !this.#launches.has(row.id);
        this.#launches.add(row.id);
        if (isCounted && !this.#tasks.has(row.id)) (isLaunch ? byFrameworks : byOthers).push(task.unreserved ?? {});
        if (isCounted) this.#tasks.set(row.id, task);
        else this.#tasks.delete(row.id);
      } else if (row.table === "operation" && row.operation !== undefined && !this.#operations.has(row.id)) {
        this.#operations.add(row.id);
        const added = Object.entries(this.#byName(row.operation.change)).filter(([, amount]) => amount > 0);
        (row.operation.framework === "" ? byOthers : byFrameworks).push(Object.fromEntries(added));
      }
    }
    return { byFrameworks: sumOf(byFrameworks), byOthers: sumOf([...byOthers, ...returned.map((agent) => this.#on(agent))]) };
  }

  #on(agent: string): Amounts {
    const row = this.#agents.get(agent);
    if (row?.standing !== "in") return {};
    const used = [...this.#tasks.values()].filter((task) => task.agent === agent).map(({ unreserved = {} }) => unreserved);
    return sumOf([this.#byName(row.reserved ?? {}), ...used]);
  }

  #byName(reserved: Amounts): Amounts {
    const entries = Object.entries(reserved).map(([key, amount]) => ({ ...parseReservedKey(key), amount }));
    return sumOf(entries.filter(({ role }) => this.#covers(role)).map(({ name, amount }) => ({ [name]: amount })));
  }

  #covers(role: string): boolean {
    return `${role}/`.startsWith(`${this.#role}/`);
  }
}
