/** All that an agent has: what it reported, and what offer operations have made of that since. */
import { accept, type Checked, refuse } from "../model/checked.ts";
import { Resources } from "../model/resources/resources.ts";
import type { AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";

export interface AgentTotal {
  /** Changes whenever the total does: who decides upon resources can name what the decision rests on. */
  readonly version: number;
  readonly resources: Resources;
}

/** Refuses what does not parse, and operations on what the agent does not report any more. */
export function totalOf({ info, applied }: AgentRecord): Checked<AgentTotal> {
  const reported = Resources.fromMesos(info?.resources ?? []);
  if (!reported.ok) return reported;
  let resources = reported.value;
  for (const { consumed, converted } of applied?.conversions ?? []) {
    const [taken, given] = [Resources.fromMesos(consumed), Resources.fromMesos(converted)];
    if (!taken.ok) return taken;
    if (!given.ok) return given;
    const rest = resources.subtract(taken.value);
    if (rest === undefined) return refuse(`${taken.value} were reserved or made a volume, and are not among its resources any more`);
    resources = rest.add(given.value);
  }
  return accept({ version: applied?.version ?? 0, resources });
}
